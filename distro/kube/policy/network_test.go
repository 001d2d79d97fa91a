package policy

import (
	"flag"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netns"
)

const inOwnNetwork = "POLICY_TEST_NETWORK"

// TestMain runs the tests again in a network namespace of their own, which plays the node.
func TestMain(m *testing.M) {
	flag.Parse()
	if testing.Short() || os.Getuid() != 0 || os.Getenv(inOwnNetwork) != "" {
		os.Exit(m.Run())
	}
	cmd := exec.Command(os.Args[0], os.Args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), inOwnNetwork+"=1"), os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if err := cmd.Run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func shell(t testing.TB, format string, args ...any) string {
	t.Helper()
	out, err := exec.Command("sh", "-ec", fmt.Sprintf(format, args...)).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", fmt.Sprintf(format, args...), err, out)
	}
	return string(out)
}

// host is a network namespace that echoes what it gets on the ports 80 and 81, by TCP and UDP.
type host struct {
	t         testing.TB
	namespace netns.NsHandle
	addresses [2]netip.Addr // IPv4, IPv6
	port, mac string
}

// newHost attaches a host to the bridge cni0 of the node's pods, or to cni1, which stands for the rest of the cluster.
func newHost(t testing.TB, bridge, number int) *host {
	h := &host{t: t, port: fmt.Sprint("veth", bridge, "-", number), mac: fmt.Sprintf("02:00:00:00:%02x:%02x", bridge, number), addresses: addressesOf(bridge, number)}
	made := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		var err error
		h.namespace, err = netns.New()
		made <- err
	}()
	must(t, <-made)
	node := addressesOf(bridge, 1)
	h.shell(`ip link add eth0 address %s type veth peer %s netns /proc/%d/fd/%d; sysctl -q net.ipv6.conf.eth0.accept_dad=0; ip link set eth0 up; ip link set lo up
		ip address add %s/24 dev eth0; ip address add %s/64 dev eth0 nodad; ip route add default via %s; ip route add default via %s`,
		h.mac, h.port, os.Getpid(), nodeNamespace(t), h.addresses[0], h.addresses[1], node[0], node[1])
	shell(t, "ip link set %s master cni%d up", h.port, bridge)
	t.Cleanup(func() { shell(t, "ip link delete %s", h.port); h.namespace.Close() })
	h.echo()
	return h
}

func nodeNamespace(t testing.TB) netns.NsHandle {
	namespace, err := netns.Get()
	must(t, err)
	t.Cleanup(func() { namespace.Close() })
	return namespace
}

func addressesOf(bridge, number int) [2]netip.Addr {
	return [2]netip.Addr{netip.MustParseAddr(fmt.Sprintf("10.244.%d.%d", bridge, number)), netip.MustParseAddr(fmt.Sprintf("fd00:%d::%d", bridge, number))}
}

// inside runs do in the host's namespace. Sockets stay in the one that they were opened in.
func (h *host) inside(do func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	node, err := netns.Get()
	must(h.t, err)
	defer node.Close()
	must(h.t, netns.Set(h.namespace))
	defer func() { must(h.t, netns.Set(node)) }()
	do()
}

func (h *host) shell(format string, args ...any) (out string) {
	h.inside(func() { out = shell(h.t, format, args...) })
	return out
}

func (h *host) echo() {
	for _, port := range []string{":80", ":81"} {
		h.inside(func() {
			listener, err := net.Listen("tcp", port)
			must(h.t, err)
			packets, err := net.ListenPacket("udp", port)
			must(h.t, err)
			h.t.Cleanup(func() { listener.Close(); packets.Close() })
			go func() {
				for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
					go func() { _, _ = io.Copy(conn, conn); conn.Close() }() // the client sees failures
				}
			}()
			go func() {
				buffer := make([]byte, 64)
				for n, from, err := packets.ReadFrom(buffer); err == nil; n, from, err = packets.ReadFrom(buffer) {
					_, _ = packets.WriteTo(buffer[:n], from)
				}
			}()
		})
	}
}

const (
	patience = 20 * time.Second       // for what must arrive
	silence  = 300 * time.Millisecond // for what must not
)

func waitFor(arrives bool) time.Duration {
	if arrives {
		return patience
	}
	return silence
}

// dial connects to a port such as "tcp/80".
func (h *host) dial(to netip.Addr, port string, within time.Duration) (conn net.Conn, err error) {
	network, number, _ := strings.Cut(port, "/")
	h.inside(func() { conn, err = net.DialTimeout(network, net.JoinHostPort(to.String(), number), within) })
	return conn, err
}

func exchange(conn net.Conn, within time.Duration) error {
	if err := conn.SetDeadline(time.Now().Add(within)); err != nil {
		return err
	}
	if _, err := conn.Write([]byte{1}); err != nil {
		return err
	}
	_, err := conn.Read(make([]byte, 1))
	return err
}

// expect opens a new connection, and fails the test unless it is answered or not, as wanted.
func (h *host) expect(answered bool, to netip.Addr, port string) {
	h.t.Helper()
	conn, err := h.dial(to, port, waitFor(answered))
	if err == nil {
		defer conn.Close()
		err = exchange(conn, waitFor(answered))
	}
	if (err == nil) != answered {
		h.t.Errorf("from %s to %s %s: error %v; want an answer: %t", h.addresses[0], to, port, err, answered)
	}
}
