package repair

import (
	"os"
	"os/exec"
	"runtime"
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
