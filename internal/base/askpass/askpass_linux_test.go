package askpass

import (
	"bufio"
	"context"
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
		t.Setenv("CI", "true")
		if _, err := a.Password(t.Context(), "third"); !errors.Is(err, ErrUnavailable) {
			t.Errorf("in CI: %v", err)
		}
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
		fmt.Fprintln(terminal, answer)
	}
	_, _ = io.Copy(io.Discard, screen) // it ends with EIO
	text := shown.String()
	if err := cmd.Wait(); err != nil || strings.Contains(text, "hunter2") || strings.Contains(text, "\x1b") ||
		!strings.Contains(text, "second (Enter for the previous one): ") || !strings.Contains(text, "lengths 7 7 7 <nil>") {
		t.Errorf("%v; the terminal showed %q", err, text)
	}
}

func TestCancelledQuestionLeavesNothingBehind(t *testing.T) {
	terminal, tty, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	defer tty.Close()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		_, _ = bufio.NewReader(terminal).ReadString(':')
		fmt.Fprint(terminal, "hunt")
		time.AfterFunc(100*time.Millisecond, cancel)
	}()
	if _, err := readTerminal(ctx, tty, "password:", false); !errors.Is(err, context.Canceled) {
		t.Fatalf("error %v", err)
	}
	fd := int(tty.Fd())
	if mode, err := unix.IoctlGetTermios(fd, getTermios); err != nil || mode.Lflag&unix.ECHO == 0 {
		t.Errorf("echo is still off; error %v", err)
	}
	fmt.Fprintln(terminal, "ls")
	if err := unix.SetNonblock(fd, false); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(tty).ReadString('\n'); line != "ls\n" {
		t.Errorf("the shell reads %q; error %v", line, err)
	}
}

func TestProgramAnswersMachinesOnlyIfChosen(t *testing.T) {
	t.Setenv("CI", "true")
	t.Setenv("SSH_ASKPASS", "echo")
	for require, want := range map[string]error{"": errNotForMachines, "prefer": nil, "force": nil} {
		t.Setenv("SSH_ASKPASS_REQUIRE", require)
		a := New(nil)
		_, passphrase := a.Passphrase(t.Context(), "key")
		_, password := a.Password(t.Context(), "sudo")
		_, code := a.Ask(t.Context(), "code", false)
		if passphrase != nil || !errors.Is(password, want) || !errors.Is(code, want) {
			t.Errorf("with %q: %v, %v, %v", require, passphrase, password, code)
		}
	}
}
