package askpass

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"
)

// TestTerminal runs itself on a terminal of its own, and types there.
func TestTerminal(t *testing.T) {
	if os.Getenv("ASK_ON_TERMINAL") != "" {
		a := New(func() func() { return func() {} })
		first, err1 := a.Password(t.Context(), "first\x1b[2J")
		second, err2 := a.Password(t.Context(), "second")
		again, err3 := a.Password(t.Context(), "second")
		fmt.Println("lengths", len(first), len(second), len(again), errors.Join(err1, err2, err3))
		return
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestTerminal$")
	cmd.Env = []string{"ASK_ON_TERMINAL=1"}
	terminal, err := pty.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	var shown strings.Builder
	screen := bufio.NewReader(io.TeeReader(terminal, &shown))
	for _, answer := range []string{"hunter2", ""} {
		if _, err := screen.ReadString(':'); err != nil {
			t.Fatal(err)
		}
		for { // echo is turned off after the question is shown
			if mode, err := unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS); err != nil || mode.Lflag&unix.ECHO == 0 {
				break
			}
			time.Sleep(time.Millisecond)
		}
		fmt.Fprintln(terminal, answer)
	}
	_, _ = io.Copy(io.Discard, screen) // it ends with EIO
	text := shown.String()
	if err := cmd.Wait(); err != nil || strings.Contains(text, "hunter2") || strings.Contains(text, "\x1b") ||
		!strings.Contains(text, "second (Enter for the previous one): ") || !strings.Contains(text, "lengths 7 7 7 <nil>") {
		t.Errorf("%v; the terminal showed %q", err, text)
	}
}
