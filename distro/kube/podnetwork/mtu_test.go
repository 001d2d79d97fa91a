package podnetwork

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/vishvananda/netns"
)

func TestPodMTU(t *testing.T) {
	for name, c := range map[string]struct {
		fixed, link, peer, path int
		tunnel                  bool
		want                    int
	}{
		"Ethernet":                {link: 1500, peer: 1500, path: 1500, tunnel: true, want: 1450},
		"jumbo frames, no tunnel": {link: 9000, peer: 9000, path: 9000, want: 9000},
		"a peer's smaller link":   {link: 9000, peer: 1500, path: 9000, tunnel: true, want: 1450},
		"a VPN on the way":        {link: 1500, peer: 1500, path: 1420, tunnel: true, want: 1370},
		"nothing known of a peer": {link: 1500, want: 1500},
		"a forged tiny path":      {link: 1500, path: 68, want: 1280},
		"a forged tiny link":      {link: 1500, peer: 576, tunnel: true, want: 1230},
		"an own tiny link":        {link: 1000, peer: 1500, path: 1000, want: 1000},
		"fixed":                   {fixed: 1400, link: 1500, peer: 1300, tunnel: true, want: 1400},
		"fixed beyond the link":   {fixed: 1500, link: 1500, tunnel: true, want: 1450},
	} {
		if got := podMTU(ipv4, c.fixed, c.link, c.tunnel, []peer{{linkMTU: c.peer}}, func() []int { return []int{c.path} }); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestLargerMTUMustHold(t *testing.T) {
	var l links
	start := time.Now()
	for _, c := range []struct{ second, found, want int }{
		{0, 1450, 1450}, {1, 1370, 1370}, {600, 1450, 1370}, {602, 1370, 1370}, {1200, 1450, 1370}, {1206, 1450, 1450},
	} {
		if l.mtu = l.settle(c.found, start.Add(time.Duration(c.second)*time.Second)); l.mtu != c.want {
			t.Errorf("%+v: got %d", c, l.mtu)
		}
	}
}

func shell(t *testing.T, script string) string {
	t.Helper()
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return string(out)
}

// TestPathMTUBehindARouter: nothing on this node tells of the router's smaller link.
func TestPathMTUBehindARouter(t *testing.T) {
	ownNetwork(t)
	router, err := netns.Get()
	if err != nil {
		t.Fatal(err)
	}
	defer router.Close()
	there := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), int(router))
	ownNetwork(t)
	shell(t, `ip link add eth0 up type veth peer near netns `+there+`; ip address add 10.0.1.2/24 dev eth0; ip route add default via 10.0.1.1
		nsenter --net=`+there+` sh -ec 'ip link set near up; ip address add 10.0.1.1/24 dev near; sysctl net.ipv4.ip_forward=1
		ip link add vpn up mtu 1420 type veth peer far; ip link set far up; ip address add 10.0.2.1/24 dev vpn'`)
	becomes := func(want int) {
		t.Helper()
		for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
			got, err := pathMTU(netip.MustParseAddr("10.0.1.2"), netip.MustParseAddr("10.0.2.2"))
			if got == want && err == nil {
				return
			}
			if time.Now().After(end) {
				t.Fatalf("got %d, %v; want %d", got, err, want)
			}
		}
	}
	becomes(1420)
	shell(t, "ip route get 10.0.2.2 | grep 'mtu 1420'; nsenter --net="+there+" ip link set vpn mtu 1500")
	becomes(1500) // whatever the kernel has in its cache
	shell(t, "ip route add 10.0.2.0/24 via 10.0.1.1 mtu 1300")
	becomes(1300)
}
