package sanitize

import "testing"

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
