package sanitize

import (
	"os/exec"
	"strings"
	"testing"
)

func TestShellWordArrivesAsWritten(t *testing.T) {
	for _, text := range []string{
		"", "plain", "my site", "my   site ", "it's", "b$(echo a)", "a`echo b`", "-`%s\\n\"'", "a\tb\nc", "\x1b[2J1", "grün\u00a0\xff", "~", "*",
	} {
		word := Remedy(ShellWord(text))
		if strings.Contains(word, "`") {
			t.Errorf("%q: got %s, want no backquote", text, word)
		}
		if got, err := exec.Command("sh", "-c", "printf '[%s]' "+word).Output(); err != nil || string(got) != "["+text+"]" {
			t.Errorf("the shell reads %s as %q, %v; want %q", word, got, err, text)
		}
	}
}
