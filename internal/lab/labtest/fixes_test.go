package labtest

import (
	"regexp"
	"testing"
)

func TestCanAffect(t *testing.T) {
	for _, c := range []struct {
		affects, name string
		want          bool
	}{
		{"docs", "test", true},
		{"docs", "vm", false},
		{"torture", "TestRestore", true},
		{"torture", "TestBenchPods", false},
		{"bench", "TestBenchPods", true},
		{"bench", "TestRestore", false},
		{"TestBench", "TestBench", true},
		{"TestBench", "TestBenchPods", false},
	} {
		if got := (Fix{Affects: regexp.MustCompile(c.affects)}).CanAffect(c.name); got != c.want {
			t.Errorf("AFFECTS=%s can affect %s: got %t, want %t", c.affects, c.name, got, c.want)
		}
	}
}
