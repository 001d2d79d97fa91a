package shellquote

import (
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"
)

// splitByShell is what a real shell makes of line.
func splitByShell(t *testing.T, line string) string {
	t.Helper()
	out, err := exec.Command("/bin/sh", "-c", `exec printf '%s\0' `+line).Output()
	if err != nil {
		t.Fatalf("sh -c %q: %v", line, err)
	}
	return string(out)
}

func FuzzQuote(f *testing.F) {
	for _, s := range []string{"", "a", "it's", `\`, "$x", "-n", "~root", "a\nb", "\xff\xfe", "=", "!!", "*?[a]", "'", "''''"} {
		f.Add(s, "x")
	}
	f.Fuzz(func(t *testing.T, a, b string) {
		if strings.ContainsRune(a+b, 0) {
			t.Skip("no argument can hold a NUL byte")
		}
		if got, want := splitByShell(t, Join(a, b)), a+"\x00"+b+"\x00"; got != want {
			t.Errorf("Join(%q, %q) = %s, which sh reads as %q", a, b, Join(a, b), got)
		}
	})
}

func TestQuoteRandom(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		var args []string
		for range 40 {
			b := make([]byte, r.IntN(20))
			for i := range b {
				b[i] = byte(1 + r.IntN(255))
			}
			args = append(args, string(b))
		}
		if got, want := splitByShell(t, Join(args...)), strings.Join(args, "\x00")+"\x00"; got != want {
			t.Errorf("sh reads %q as %q", args, got)
		}
	}
}

func TestQuoteLeavesPlainWords(t *testing.T) {
	if got := Join("/usr/bin/tar", "-C", "/x", "a.b_c"); got != "/usr/bin/tar -C /x a.b_c" {
		t.Errorf("quoted to %s", got)
	}
}
