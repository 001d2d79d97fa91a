package repair

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// The reader is slow, and no message matters. A message that is dropped after the first signal needs another one.
func TestDroppedMessagesSignal(t *testing.T) {
	if testing.Short() || os.Getuid() != 0 {
		t.Skip("needs root to make a network namespace: run it as root, without -short")
	}
	runtime.LockOSThread() // the thread ends with the test, and its network with it
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	proceed := make(chan struct{})
	slow := func(syscall.NetlinkMessage) bool { <-proceed; return false }
	changed, err := Watch(t.Context(), unix.NETLINK_ROUTE, slow, unix.RTNLGRP_IPV4_ROUTE)
	if err != nil {
		t.Fatal(err)
	}
	flood := exec.Command("bash", "-ec", `printf 'route add blackhole %s\n' 10.0.{1..20}.{1..250} | ip -batch -`)
	if out, err := flood.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for signals := 0; signals < 2; {
		select {
		case <-changed:
			signals++
		case proceed <- struct{}{}:
		case <-time.After(10 * time.Second):
			t.Fatalf("%d signals", signals)
		}
	}
	close(proceed)
}

// The child asks for a restart in each run. It ends once a restart has to wait.
func TestRestartsDoNotLoop(t *testing.T) {
	const child = "REPAIR_TEST_CHILD"
	if os.Getenv(child) != "" {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := Restart(ctx, "nothing helps"); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, os.Args[0], "-test.run=^"+t.Name()+"$")
	command.Env = append(os.Environ(), child+"=1")
	out, err := command.CombinedOutput()
	if runs := strings.Count(string(out), "nothing helps"); err != nil || runs <= restartBurst {
		t.Errorf("%d runs: %v", runs, err)
	}
}

func TestTheDelayOfARestart(t *testing.T) {
	now := time.Now()
	for refilledIn, want := range map[time.Duration]time.Duration{
		-time.Hour:                         0,
		(restartBurst - 1) * restartPeriod: 0,
		restartBurst * restartPeriod:       restartPeriod,
		24 * time.Hour:                     restartPeriod, // the clock was set back
	} {
		if got, _ := reserveRestart(now.Add(refilledIn), now); got != want {
			t.Errorf("refilled in %s: got %s, want %s", refilledIn, got, want)
		}
	}
}
