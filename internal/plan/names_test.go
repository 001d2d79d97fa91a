package plan

import (
	"strings"
	"testing"
)

func TestNames(t *testing.T) {
	for names, want := range map[string]string{
		"":                                 "",
		"w-3 w-2 w-1":                      "w-1, w-2, w-3",
		"w-10 w-9 w-8 w-11 cp-1":           "cp-1, w-8 to w-11",
		"w-1 w-2 w-3 w-4 w-6":              "w-1 to w-4, w-6",
		"w08 w09 w10 w11":                  "w08 to w11",
		"a b c d e f g h":                  "a, b, c, d, e, f and 2 more",
		"a-1 b-2 c-3 d-4":                  "a-1, b-2, c-3, d-4",
		"n99999999999999999999 n1 n2 n3 n": "n, n1, n2, n3, n99999999999999999999",
	} {
		if got := Names(strings.Fields(names)); got != want {
			t.Errorf("%s: got %q, want %q", names, got, want)
		}
	}
}
