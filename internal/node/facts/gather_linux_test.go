package facts

import (
	"context"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
)

func TestFactsOfThisMachine(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	port := l.Addr().(*net.TCPAddr).Port
	f, err := Gather(context.Background(), machine.Machine{}, node.FactsRequest{Ports: []int{port, 1}, Routes: []string{"127.0.0.1", "nowhere"}, Programs: []string{"none", "facts.test"}})
	if err != nil {
		t.Fatal(err)
	}
	name, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	if f.Hostname != name || f.Addresses["127.0.0.1"] != "lo" || f.MTU["lo"] == 0 || f.MemoryBytes < 1<<26 || f.DiskTotal["/var/lib/etcd"] < f.DiskFree["/var/lib/etcd"] || f.BootID == "" {
		t.Errorf("%+v", f)
	}
	for path := range f.DiskFree { // where two are one, so is the space
		if f.FileSystem[path] == f.FileSystem["/"] && f.DiskTotal[path] != f.DiskTotal["/"] || f.FileSystem[path] == 0 {
			t.Errorf("%s: file system %d, total %d; /: %d, %d", path, f.FileSystem[path], f.DiskTotal[path], f.FileSystem["/"], f.DiskTotal["/"])
		}
	}
	if d := cmp.Diff(map[string]string{"nowhere": "not an address"}, f.Unreachable); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff([]string{"facts.test"}, f.Running); d != "" {
		t.Error(d)
	}
	if len(f.Ports) != 1 || !strings.Contains(f.Ports[port], "facts.test") {
		t.Errorf("ports: %v", f.Ports)
	}
}

func TestSchedulesOfThisMachine(t *testing.T) {
	needtest.Program(t, "systemd-analyze", "systemd")
	f, err := Gather(t.Context(), machine.Machine{}, node.FactsRequest{Schedules: []string{"*-*-* 02:00:00 UTC", "02:00 Nowhere/City"}})
	if err != nil {
		t.Fatal(err)
	}
	if why, refused := f.Schedules["02:00 Nowhere/City"]; !refused || len(f.Schedules) != 1 || !strings.Contains(why, "systemd-analyze calendar") {
		t.Errorf("%q", f.Schedules)
	}
}

func TestConnected(t *testing.T) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	server := l.Addr().(*net.TCPAddr).AddrPort()
	ask := []netip.AddrPort{netip.MustParseAddrPort("[::1]:179"), server}
	if got, err := connected(machine.Machine{}, ask); err != nil || len(got) > 0 {
		t.Errorf("before: %v, %v", got, err)
	}
	c, err := net.Dial("tcp4", server.String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got, err := connected(machine.Machine{}, ask); err != nil || !slices.Equal(got, ask[1:]) {
		t.Errorf("%v, %v", got, err)
	}
}

func TestResolver(t *testing.T) {
	for name, test := range map[string]struct {
		etc, Systemd, want string
		servers            []string
	}{
		"plain":                {"nameserver 10.0.0.1\nsearch x\n", "", "/etc/resolv.conf", []string{"10.0.0.1"}},
		"stub of resolved":     {"nameserver 127.0.0.53\n", "nameserver 10.0.0.2\nnameserver fd00::1\n", systemdResolvConf, []string{"10.0.0.2", "fd00::1"}},
		"own resolver":         {"nameserver 127.0.0.1\n", "", "/etc/resolv.conf", nil},
		"no resolver":          {"", "", "", nil},
		"stub without servers": {"nameserver 127.0.0.53\n", "# none\n", systemdResolvConf, nil},
	} {
		m := nodetest.New(t)
		for path, content := range map[string]string{"/etc/resolv.conf": test.etc, systemdResolvConf: test.Systemd} {
			if content != "" {
				nodetest.Write(t, m, path, content)
			}
		}
		var f node.Facts
		resolver(m, &f)
		if f.ResolvConf != test.want || !cmp.Equal(f.Resolvers, test.servers) {
			t.Errorf("%s: %s %v", name, f.ResolvConf, f.Resolvers)
		}
	}
}

func TestRoots(t *testing.T) {
	m := nodetest.New(t)
	if got := caBundle(m); got != "" {
		t.Errorf("%q on a machine without any", got)
	}
	nodetest.Write(t, m, "/etc/ssl/cert.pem", "-----BEGIN CERTIFICATE-----\n")
	nodetest.Write(t, m, "/etc/ssl/certs/ca-certificates.crt", "") // of a package that is half there
	if got := caBundle(m); got != "/etc/ssl/cert.pem" {
		t.Errorf("%q", got)
	}
}

func TestLeftovers(t *testing.T) {
	m := nodetest.New(t)
	if got := leftovers(m); len(got) > 0 {
		t.Errorf("bare: %v", got)
	}
	for _, path := range []string{"/etc/kubernetes/admin.conf", "/etc/kubernetes/pki/ca.crt", "/var/lib/etcd/member/wal", "/etc/rancher/k3s/k3s.yaml", "/etc/kubernetes/notes.txt"} {
		nodetest.Write(t, m, path, "")
	}
	want := []string{"/etc/kubernetes/admin.conf", "/etc/kubernetes/pki/ca.crt", "/var/lib/etcd/member"}
	if d := cmp.Diff(want, leftovers(m)); d != "" {
		t.Error(d)
	}
	for _, pattern := range traces {
		if _, err := filepath.Glob(pattern); err != nil {
			t.Errorf("%s: %v", pattern, err)
		}
	}
}
