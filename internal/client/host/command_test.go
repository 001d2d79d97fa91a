package host

import (
	"strings"
	"testing"
)

func TestTail(t *testing.T) {
	for _, c := range []struct{ name, in, want string }{
		{"short", "a\nb\n", "a\nb\n"},
		{"one long line", strings.Repeat("x", 9000), strings.Repeat("x", tailSize)},
		{"whole lines", strings.Repeat("y", 9000) + "\nlast", "last"},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, step := range []int{1, 7, 4096, 9999} {
				var end tail
				for in := []byte(c.in); len(in) > 0; in = in[min(step, len(in)):] {
					end.add(in[:min(step, len(in))])
				}
				if got := end.String(); got != c.want {
					t.Errorf("in steps of %d: kept %q, expected %q", step, got, c.want)
				}
			}
		})
	}
}
