package check

import (
	"testing"
	"time"
)

func TestClusterSkew(t *testing.T) {
	for _, c := range []struct {
		skews []time.Duration
		want  time.Duration
	}{
		{nil, 0},
		{[]time.Duration{-60}, -60},
		{[]time.Duration{900, 1}, 1},
		{[]time.Duration{-900, -1}, -1},
		{[]time.Duration{60, -900, 61}, 60},
	} {
		if got := ClusterSkew(c.skews); got != c.want {
			t.Errorf("%v: got %v, want %v", c.skews, got, c.want)
		}
	}
}
