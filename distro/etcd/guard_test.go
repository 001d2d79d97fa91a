package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func write(t *testing.T, path string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestAMemberThatHasStartedNeverStartsBlank(t *testing.T) {
	for lost, want := range map[string]string{
		"member":           "is the disk mounted",
		"member/wal":       "has run before",
		"member/wal/0.wal": "has run before",
	} {
		t.Run(lost, func(t *testing.T) {
			data := t.TempDir()
			mark := filepath.Join(data, "member", "slipway-0123456789abcdef")
			write(t, mark)
			write(t, filepath.Join(data, "member/wal/0.wal")) // as kubeadm has left it
			write(t, filepath.Join(data, "member/wal/1.tmp"))
			if err := guardData(mark); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(filepath.Join(data, lost), filepath.Join(data, "away")); err != nil {
				t.Fatal(err)
			}
			if err := guardData(mark); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
			if err := os.Rename(filepath.Join(data, "away"), filepath.Join(data, lost)); err != nil {
				t.Fatal(err)
			}
			if err := guardData(mark); err != nil {
				t.Errorf("the data is back: %v", err)
			}
		})
	}
}

func TestAMemberOfAnEarlierReleaseNeverStartsBlank(t *testing.T) {
	member := t.TempDir()
	mark := filepath.Join(member, "slipway-0123456789abcdef")
	write(t, mark)
	writeDatabase(t, member, 5)
	if err := guardData(mark); err == nil || !strings.Contains(err.Error(), "has run before") {
		t.Errorf("got %v", err)
	}
}

func TestTheFirstStartCountsOnceThereIsALog(t *testing.T) {
	member := t.TempDir()
	mark := filepath.Join(member, "slipway-0123456789abcdef")
	write(t, mark)
	write(t, filepath.Join(member, "snap/db")) // of a first start that did not reach the other members
	if err := guardData(mark); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(mark + startedSuffix); err == nil {
		t.Error("a member without a log counts as started")
	}
	write(t, filepath.Join(member, "wal/0.wal"))
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		if _, err := os.Stat(mark + startedSuffix); err == nil {
			return
		} else if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}
