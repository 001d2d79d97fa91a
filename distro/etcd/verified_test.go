package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func TestOnlyTheFirstStartAfterARestoreSkipsTheCheck(t *testing.T) {
	checked := []string{"etcd", "--feature-gates=InitialCorruptCheck=true,CompactHashCheck=true"}
	skipped := []string{"etcd", "--feature-gates=InitialCorruptCheck=false,CompactHashCheck=true"}
	for age, want := range map[time.Duration][]string{time.Minute: skipped, time.Hour: checked} {
		member := t.TempDir()
		mark, verified, written := filepath.Join(member, "mark"), filepath.Join(member, verifiedFile), time.Now().Add(-age)
		if err := os.WriteFile(verified, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(verified, written, written); err != nil {
			t.Fatal(err)
		}
		if got := skipFirstCheck(checked, mark); !slices.Equal(got, want) {
			t.Errorf("the first start after %s: got %q, want %q", age, got, want)
		}
		if got := skipFirstCheck(checked, mark); !slices.Equal(got, checked) {
			t.Errorf("the second start: got %q, want %q", got, checked)
		}
	}
}
