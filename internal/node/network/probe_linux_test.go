package network

import (
	"net/netip"
	"os/exec"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

func TestPing(t *testing.T) {
	needtest.Root(t, "make a network namespace")
	drop := func(hook, match string) string {
		return "nft 'add table t; add chain t c { type filter hook " + hook + " priority 0; }; add rule t c icmp type echo-request " + match + " drop'"
	}
	for name, c := range map[string]struct {
		script string
		want   int
	}{
		"a sound path":             {"true", 1450},
		"a smaller interface":      {"ip link set lo mtu 1400", 1400},
		"a black hole":             {drop("input", "ip length > 1333"), 1333},
		"filtered there":           {drop("input", ""), 0},
		"filtered here":            {drop("output", ""), 0},
		"a rate limit":             {drop("input", "limit rate over 1/minute burst 1 packets"), 1450},
		"most large ones are lost": {drop("input", "ip length > 100 numgen inc mod 5 != 4"), 1450},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runtime.LockOSThread() // the thread ends with the test, and its network with it
			if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
				t.Fatal(err)
			}
			if out, err := exec.Command("sh", "-ec", "ip link set lo up; "+c.script).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			got, err := Ping(t.Context(), machine.Machine{}, node.PingRequest{To: netip.MustParseAddr("127.0.0.1"), Size: 1450})
			if err != nil || got.Largest != c.want {
				t.Errorf("got %d, %v; want %d", got.Largest, err, c.want)
			}
		})
	}
}
