package sanitize

import (
	"strings"
	"testing"
)

func TestLine(t *testing.T) {
	for text, want := range map[string]string{
		"":                             "",
		"etcd ended: no such file":     "etcd ended: no such file",
		"a\nERROR: b\r\n\tc ":          "a; ERROR: b; c",
		"\x1b]0;title\x07\x1b[2Jx":     "]0;title [2Jx",
		"\u009b2Jx\u202ey\xff\x00":     "2Jx y",
		strings.Repeat("ä", MaxLength): strings.Repeat("ä", MaxLength),
		strings.Repeat("𝄞", 1_000_000): strings.Repeat("𝄞", MaxLength-1) + "…",
	} {
		if got := Line(text); got != want || Line(got) != want {
			t.Errorf("%.40q became %.40q, want %.40q", text, got, want)
		}
	}
	if got := Lines([]string{"a", "b\n", "c"}, 2); strings.Join(got, ",") != "a,b" {
		t.Error(got)
	}
}
