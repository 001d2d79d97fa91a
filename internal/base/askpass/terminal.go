package askpass

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// pollInterval is how often the terminal is checked for a line. On macOS, poll(2) does not work for /dev/tty.
const pollInterval = 20 * time.Millisecond

// readTerminal reads one line from tty, or gives up when ctx ends. It then restores the terminal's mode and drops unread
// input, so that half a password does not reach the shell. It leaves tty in non-blocking mode.
func readTerminal(ctx context.Context, tty *os.File, prompt string, echo bool) (_ string, err error) {
	fd := int(tty.Fd())
	old, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil {
		return "", fmt.Errorf("read from the terminal: %w", err)
	}
	mode := *old
	mode.Lflag |= unix.ICANON | unix.ISIG
	mode.Iflag |= unix.ICRNL
	if !echo {
		mode.Lflag &^= unix.ECHO
	}
	defer func() {
		if !echo || err != nil {
			fmt.Fprintln(tty)
		}
		if failed := unix.IoctlSetTermios(fd, flushAndSetTermios, old); failed != nil {
			err = errors.Join(err, fmt.Errorf("restore the terminal: %w", failed))
		}
	}()
	if err := unix.IoctlSetTermios(fd, flushAndSetTermios, &mode); err != nil {
		return "", fmt.Errorf("set the terminal's mode: %w", err)
	}
	if err := unix.SetNonblock(fd, true); err != nil {
		return "", fmt.Errorf("read from the terminal: %w", err)
	}
	fmt.Fprint(tty, prompt)
	var typed []byte
	buf := make([]byte, 1024)
	for {
		switch n, err := unix.Read(fd, buf); {
		case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EINTR):
		case err != nil:
			return "", fmt.Errorf("read from the terminal: %w", err)
		case n == 0:
			return "", io.EOF
		default:
			typed = append(typed, buf[:n]...)
		}
		if line, _, complete := bytes.Cut(typed, []byte("\n")); complete {
			return string(line), nil
		}
		select {
		case <-ctx.Done():
			return "", context.Cause(ctx)
		case <-time.After(pollInterval):
		}
	}
}
