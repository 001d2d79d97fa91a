// Package hosttest checks that a host.Host keeps the contract, and starts real SSH servers for
// tests that need one.
package hosttest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/client/host"
)

// Run runs the conformance suite: every implementation of host.Host passes it. open returns the
// host to test, and is called once per test; Run closes what it returns. The machine must be Linux
// and this one, since the suite listens on loopback for it to dial.
func Run(t *testing.T, open func(t *testing.T) host.Host) {
	for _, c := range []struct {
		name string
		test func(*testing.T, host.Host)
	}{
		{"Output", testOutput},
		{"ExitStatus", testExitStatus},
		{"Signal", testSignal},
		{"StderrTail", testStderrTail},
		{"NotFound", testNotFound},
		{"BadCommand", testBadCommand},
		{"Arguments", testArguments},
		{"BinaryStreams", testBinaryStreams},
		{"UnreadStdin", testUnreadStdin},
		{"BrokenStdin", testBrokenStdin},
		{"BrokenStdout", testBrokenStdout},
		{"SharedWriter", testSharedWriter},
		{"Concurrent", testConcurrent},
		{"Cancel", testCancel},
		{"CancelStubborn", testCancelStubborn},
		{"Dial", testDial},
		{"DialDeadline", testDialDeadline},
		{"DialRefused", testDialRefused},
		{"Root", testRoot},
		{"RootStdin", testRootStdin},
		{"RootCancel", testRootCancel},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := open(t)
			t.Cleanup(func() {
				if err := h.Close(); err != nil {
					t.Errorf("close: %v", err)
				}
			})
			c.test(t, h)
		})
	}
}

// output runs args to their end, within a time that only a hang exceeds.
func output(t *testing.T, h host.Host, c host.Command) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out bytes.Buffer
	c.Stdout = &out
	if err := h.Run(ctx, c); err != nil {
		t.Fatalf("run %q: %v", c.Args, err)
	}
	return out.String()
}

func sh(script string, args ...string) []string {
	return append([]string{"/bin/sh", "-c", script, "sh"}, args...)
}

func wantRunError(t *testing.T, err error, status int) *host.RunError {
	t.Helper()
	var failed *host.RunError
	if !errors.As(err, &failed) {
		t.Fatalf("error is %v, expected a *RunError", err)
	}
	if failed.Status != status {
		t.Errorf("status %d, expected %d (%v)", failed.Status, status, err)
	}
	return failed
}

func testOutput(t *testing.T, h host.Host) {
	var out, errs bytes.Buffer
	err := h.Run(t.Context(), host.Command{
		Args: sh("cat; echo err >&2"), Stdin: strings.NewReader("in"), Stdout: &out, Stderr: &errs,
	})
	if err != nil || out.String() != "in" || errs.String() != "err\n" {
		t.Errorf("stdout %q, stderr %q, error %v", &out, &errs, err)
	}
	if got := output(t, h, host.Command{Args: []string{"cat"}}); got != "" {
		t.Errorf("without Stdin, cat wrote %q", got)
	}
}

func testExitStatus(t *testing.T, h host.Host) {
	err := h.Run(t.Context(), host.Command{Args: sh("echo why >&2; exit 37")})
	failed := wantRunError(t, err, 37)
	if failed.Stderr != "why\n" || failed.Host != h.String() || len(failed.Args) != 4 {
		t.Errorf("error holds %+v", failed)
	}
}

func testSignal(t *testing.T, h host.Host) {
	_ = wantRunError(t, h.Run(t.Context(), host.Command{Args: sh("kill -9 $$")}), -1)
}

func testStderrTail(t *testing.T, h host.Host) {
	const script = `i=0; while [ $i -lt 2000 ]; do echo "line $i"; i=$((i+1)); done >&2; exit 1`
	failed := wantRunError(t, h.Run(t.Context(), host.Command{Args: sh(script)}), 1)
	if n := len(failed.Stderr); n > 4<<10 || n < 2<<10 {
		t.Errorf("kept %d bytes", n)
	}
	if !strings.HasPrefix(failed.Stderr, "line ") || !strings.HasSuffix(failed.Stderr, "line 1999\n") {
		t.Errorf("kept %q", failed.Stderr)
	}
}

func testNotFound(t *testing.T, h host.Host) {
	for _, root := range []bool{false, true} {
		_ = wantRunError(t, h.Run(t.Context(), host.Command{Args: []string{"/no/such/program"}, Root: root}), 127)
		_ = wantRunError(t, h.Run(t.Context(), host.Command{Args: []string{"no-such-program"}, Root: root}), 127)
		_ = wantRunError(t, h.Run(t.Context(), host.Command{Args: []string{"/etc/passwd"}, Root: root}), 126)
	}
}

func testBadCommand(t *testing.T, h host.Host) {
	for _, args := range [][]string{nil, {""}, {"echo", "a\x00b"}} {
		if err := h.Run(t.Context(), host.Command{Args: args}); err == nil || !strings.Contains(err.Error(), h.String()) {
			t.Errorf("run %q: error %v, expected one that names the host", args, err)
		}
	}
}

func testArguments(t *testing.T, h host.Host) {
	var all []byte
	for c := 1; c < 256; c++ {
		all = append(all, byte(c))
	}
	args := []string{"", " ", "'", "''", `"`, `\`, `\\`, `\'`, "$HOME", "`id`", "$(id)", "*", "~", "-n", "--",
		"a=b", "#", "!", "{a,b}", "\n", "tail\n", ";", "&&", "é", string(all), strings.Repeat("x", 60<<10)}
	for _, root := range []bool{false, true} {
		got := output(t, h, host.Command{Args: append([]string{"printf", `%s\0`}, args...), Root: root})
		if want := strings.Join(args, "\x00") + "\x00"; got != want {
			t.Errorf("root %v: arguments arrived as %q, expected %q", root, got, want)
		}
	}
}

func testRoot(t *testing.T, h host.Host) {
	if got := output(t, h, host.Command{Args: []string{"id", "-u"}, Root: true}); got != "0\n" {
		t.Errorf("id -u printed %q", got)
	}
	_ = wantRunError(t, h.Run(t.Context(), host.Command{Args: sh("exit 7"), Root: true}), 7)
	_ = wantRunError(t, h.Run(t.Context(), host.Command{Args: sh("kill -9 $$"), Root: true}), -1)
}

// Nothing of what precedes the command's stdin may reach it, and no byte may be missing.
func testRootStdin(t *testing.T, h host.Host) {
	for range 3 {
		got := output(t, h, host.Command{Args: []string{"cat"}, Root: true, Stdin: strings.NewReader("first\nlast")})
		if got != "first\nlast" {
			t.Errorf("cat read %q", got)
		}
	}
	in := random()[:8<<20]
	if got := output(t, h, host.Command{Args: []string{"cat"}, Root: true, Stdin: bytes.NewReader(in)}); got != string(in) {
		t.Error("8 MiB through a root command came back changed")
	}
}

// random returns 64 MiB without pattern, which the caller must not change.
var random = sync.OnceValue(func() []byte {
	b := make([]byte, 64<<20)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(b) // never fails
	return b
})

func testBinaryStreams(t *testing.T, h host.Host) {
	in := random()
	want := sha256.Sum256(in)
	sum := output(t, h, host.Command{Args: []string{"sha256sum"}, Stdin: bytes.NewReader(in)})
	if !strings.HasPrefix(sum, fmt.Sprintf("%x ", want)) {
		t.Errorf("stdin of 64 MiB arrived with digest %s", sum)
	}
	out := sha256.New()
	// A source that can only be read, as a network or a decompressor.
	source := io.LimitReader(bytes.NewReader(in), 64<<20)
	err := h.Run(t.Context(), host.Command{Args: []string{"cat"}, Stdin: source, Stdout: out})
	if err != nil || !bytes.Equal(out.Sum(nil), want[:]) {
		t.Errorf("64 MiB through cat: digest %x, expected %x, error %v", out.Sum(nil), want, err)
	}
}

// A command that ends without reading its stdin is judged by its status alone.
func testUnreadStdin(t *testing.T, h host.Host) {
	in := random()[:8<<20]
	if err := h.Run(t.Context(), host.Command{Args: []string{"true"}, Stdin: bytes.NewReader(in)}); err != nil {
		t.Errorf("true: %v", err)
	}
	_ = wantRunError(t, h.Run(t.Context(), host.Command{Args: []string{"false"}, Stdin: bytes.NewReader(in)}), 1)
	blocked, w := io.Pipe()
	defer w.Close()
	if err := h.Run(t.Context(), host.Command{Args: []string{"true"}, Stdin: blocked}); err != nil {
		t.Errorf("true with a silent stdin: %v", err)
	}
}

// Half of the data must not pass for all of it.
func testBrokenStdin(t *testing.T, h host.Host) {
	broken := errors.New("disk unplugged")
	var out bytes.Buffer
	err := h.Run(t.Context(), host.Command{
		Args:   sh("cat >/dev/null; echo complete"),
		Stdin:  io.MultiReader(strings.NewReader("half"), failing{broken}),
		Stdout: &out,
	})
	if !errors.Is(err, broken) || !strings.Contains(err.Error(), h.String()) {
		t.Errorf("error %v, expected one that names the host and wraps %v", err, broken)
	}
	if out.Len() > 0 {
		t.Errorf("the command took the broken stdin as whole: %q", &out)
	}
}

func testBrokenStdout(t *testing.T, h host.Host) {
	broken := errors.New("disk full")
	err := h.Run(t.Context(), host.Command{Args: sh("while :; do echo y; done"), Stdout: failing{broken}})
	if !errors.Is(err, broken) {
		t.Errorf("error %v, expected %v", err, broken)
	}
}

type failing struct{ err error }

func (f failing) Read([]byte) (int, error)  { return 0, f.err }
func (f failing) Write([]byte) (int, error) { return 0, f.err }

// One writer for both streams is never called twice at once; the race detector watches.
func testSharedWriter(t *testing.T, h host.Host) {
	var both bytes.Buffer
	const script = `i=0; while [ $i -lt 500 ]; do echo out; echo err >&2; i=$((i+1)); done`
	if err := h.Run(t.Context(), host.Command{Args: sh(script), Stdout: &both, Stderr: &both}); err != nil {
		t.Fatal(err)
	}
	if got := both.Len(); got != 4000 {
		t.Errorf("%d bytes arrived, expected 4000", got)
	}
}

// More commands at once than a server allows sessions.
func testConcurrent(t *testing.T, h host.Host) {
	var wg sync.WaitGroup
	for i := range 30 {
		wg.Go(func() {
			var out bytes.Buffer
			in := fmt.Sprint("stdin of ", i)
			err := h.Run(t.Context(), host.Command{Args: sh("sleep 0.1; cat"), Stdin: strings.NewReader(in), Stdout: &out})
			if err != nil || out.String() != in {
				t.Errorf("command %d: stdout %q, error %v", i, &out, err)
			}
		})
	}
	wg.Wait()
}

func testCancel(t *testing.T, h host.Host) {
	cancelled(t, h, host.Command{Args: sh("sleep 1000 & echo $$ $!; wait")})
	// A caller that gives up at once, perhaps before the command has started.
	for range 5 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		if err := h.Run(ctx, host.Command{Args: []string{"sleep", "1000"}}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("error %v", err)
		}
		cancel()
	}
}

func testCancelStubborn(t *testing.T, h host.Host) {
	cancelled(t, h, host.Command{Args: sh("trap '' TERM HUP; (while :; do sleep 1; done) & echo $$ $!; wait")})
}

func testRootCancel(t *testing.T, h host.Host) {
	cancelled(t, h, host.Command{Args: sh("sleep 1000 & echo $$ $!; wait"), Root: true})
}

// cancelled runs c, which prints process ids, cancels it, and sees those processes gone.
func cancelled(t *testing.T, h host.Host, c host.Command) {
	t.Helper()
	pids, w := io.Pipe()
	c.Stdout = w
	ctx, cancel := context.WithCancelCause(t.Context())
	why := errors.New("changed my mind")
	result := make(chan error, 1)
	go func() { result <- h.Run(ctx, c) }()
	var a, b int
	if _, err := fmt.Fscanln(pids, &a, &b); err != nil {
		t.Fatal(err)
	}
	cancel(why)
	select {
	case err := <-result:
		if !errors.Is(err, why) || !strings.Contains(err.Error(), h.String()) {
			t.Errorf("error %v, expected one that names the host and wraps %v", err, why)
		}
	case <-time.After(time.Minute):
		t.Fatal("Run did not return within a minute of being cancelled")
	}
	// A zombie has ended; whose child it is decides when it disappears.
	const alive = `for p; do grep -s '^State:' "/proc/$p/status" | grep -qv zombie && echo "$p"; done; exit 0`
	if got := output(t, h, host.Command{Args: sh(alive, fmt.Sprint(a), fmt.Sprint(b))}); got != "" {
		t.Errorf("still running after Run returned: %q of %d, %d", got, a, b)
	}
}

// listen accepts connections on loopback and gives each to serve.
func listen(t *testing.T, serve func(net.Conn)) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return // closed by the cleanup
			}
			go func() {
				defer c.Close()
				serve(c)
			}()
		}
	}()
	return l.Addr().String()
}

// RunDial runs the tests of [Run] that are about Dial.
func RunDial(t *testing.T, h host.Host) {
	testDial(t, h)
	testDialDeadline(t, h)
	testDialRefused(t, h)
}

func testDial(t *testing.T, h host.Host) {
	addr := listen(t, func(c net.Conn) { _, _ = io.Copy(c, c) })
	conn, err := h.Dial(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got := conn.RemoteAddr().String(); got != addr {
		t.Errorf("remote address %s, expected %s", got, addr)
	}
	in := random()[:4<<20]
	go func() {
		if _, err := conn.Write(in); err != nil {
			t.Errorf("write: %v", err)
		}
	}()
	got := make([]byte, len(in))
	if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, in) {
		t.Errorf("4 MiB came back changed, or %v", err)
	}

	bye := listen(t, func(c net.Conn) { _, _ = io.WriteString(c, "bye") })
	conn, err = h.Dial(t.Context(), "tcp", bye)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got, err := io.ReadAll(conn); string(got) != "bye" || err != nil {
		t.Errorf("read %q, error %v", got, err)
	}
}

// TLS and HTTP clients rely on deadlines.
func testDialDeadline(t *testing.T, h host.Host) {
	addr := listen(t, func(c net.Conn) { _, _ = io.Copy(io.Discard, c) })
	conn, err := h.Dial(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	var slow net.Error
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || !errors.As(err, &slow) ||
		!slow.Timeout() {
		t.Errorf("read: error %v, expected a timeout", err)
	}
	if err := conn.SetReadDeadline(time.Time{}); err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(50*time.Millisecond, func() { _ = conn.Close() })
	if _, err := conn.Read(make([]byte, 1)); err == nil {
		t.Error("read returned without error after Close")
	}
}

func testDialRefused(t *testing.T, h host.Host) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().String()
	_ = l.Close()
	if conn, err := h.Dial(t.Context(), "tcp", addr); err == nil {
		_ = conn.Close()
		t.Error("dialled a closed port")
	} else if !strings.Contains(err.Error(), h.String()) {
		t.Errorf("error %q does not name the host", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := h.Dial(ctx, "tcp", addr); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v, expected %v", err, context.Canceled)
	}
}
