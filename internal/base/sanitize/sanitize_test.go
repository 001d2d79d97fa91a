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

func TestAbbreviate(t *testing.T) {
	for list, want := range map[string]string{"": "", "a b": "a b", "a b c": "a b c", "a b c d": "a b and 2 more"} {
		items := strings.Fields(list)
		if got := strings.Join(Abbreviate(items, 2), " "); got != want {
			t.Errorf("Abbreviate(%q, 2) = %q, want %q", list, got, want)
		}
		if strings.Join(items, " ") != list {
			t.Errorf("Abbreviate changed %q to %q", list, items)
		}
	}
}

func TestLastError(t *testing.T) {
	for log, want := range map[string]string{
		"starting\nlistening\n":                                                                 "listening",
		"panic: no database\n\ngoroutine 1 [running]:\nmain.go:3":                               "panic: no database",
		`E1226 11:50:37.348553    8607 run.go:72] "command failed" err="no file"`:               `"command failed" err="no file"`,
		`{"level":"fatal","ts":"1","msg":"cannot open","error":"denied","stacktrace":"a.go:1"}`: "cannot open: denied",
		`{"level":"error","msg":"unhealthy","reason":"[-]read\n[+]a"}`:                          "unhealthy: [-]read",
		`time="2026-12-26T11:44:24Z" level=error msg="no config"`:                               `msg="no config"`,
		`{"level":"error","text":"unknown keys"}`:                                               `{"level":"error","text":"unknown keys"}`,
	} {
		if got := LastError(log); got != want {
			t.Errorf("%s: got %q, want %q", log, got, want)
		}
	}
}
