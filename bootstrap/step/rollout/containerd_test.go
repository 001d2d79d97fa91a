package rollout

import (
	"strings"
	"testing"
)

func TestContainerdSupports(t *testing.T) {
	for step, want := range map[string]bool{
		"2.4.3 2.4.4": true, "2.4.4 2.5.0": true, "2.5.0 2.4.4": true, "1.7.24 2.3.2": true, "2.3.2 2.6.0": true, " 2.4.4": true,
		"2.4.4 2.6.0": false, "2.6.0 2.4.4": false, "1.7.24 2.4.4": false, "1.7.24~ds1 2.4.4": false,
	} {
		if from, to, _ := strings.Cut(step, " "); containerdSupports(from, to) != want {
			t.Errorf("%s: not %t", step, want)
		}
	}
}
