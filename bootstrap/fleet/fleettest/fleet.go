// Package fleettest provides fleets for tests: machines with facts, hosts backed by a directory, a fake API server, and
// a real etcd of three members.
package fleettest

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/bundle/bundletest"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/host/hosttest"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// NewNode returns a node with that name, role and IP address.
func NewNode(name string, role config.Role, address string) config.Node {
	return config.Node{Name: name, Role: role, Address: netip.MustParseAddr(address)}
}

// New returns a fleet with keys, a state directory and a bundle. Its machines cp-1, w-1 and lb-1 have facts and no
// connections.
func New(t *testing.T) *fleet.Fleet {
	t.Helper()
	c := &config.Cluster{
		Name: "test", Kubernetes: kubeversion.Default(), File: "cluster.hcl",
		Endpoint:     netip.MustParseAddrPort("10.0.0.100:6443"),
		LoadBalancer: config.LoadBalancing{Kind: config.VIP, RouterID: 51},
		Network: config.Network{
			Pods: netip.MustParsePrefix("10.244.0.0/16"), Services: netip.MustParsePrefix("10.96.0.0/16"),
			Proxy: "nftables", Backend: "vxlan",
			DNS: "cluster.local", NodePorts: "30000-32767",
		},
		PKI: config.PKI{Algorithm: "ecdsa-p256", CALifetime: 24 * 365 * time.Hour, Lifetime: 24 * 90 * time.Hour},
		Nodes: []config.Node{NewNode("cp-1", config.ControlPlane, "10.0.0.11"),
			NewNode("w-1", config.Worker, "10.0.0.21"), NewNode("lb-1", config.LoadBalancer, "10.0.0.31")},
	}
	path := filepath.Join(t.TempDir(), "b.bundle")
	bundletest.Write(t, path, c.Kubernetes, "one", "two")
	bundles, err := bundle.OpenSet(bundle.Search{Kubernetes: c.Kubernetes, Path: path}, event.Discard)
	if err != nil {
		t.Fatal(err)
	}
	c.StateDir = filepath.Join(t.TempDir(), "state")
	dir, err := statedir.Open(c.StateDir)
	if err != nil {
		t.Fatal(err)
	}
	r := &fleet.Fleet{Cluster: c, Sink: event.Discard, Binaries: agent.BinariesWithoutContent(),
		Bundles: bundles, Bundle: bundles.First(), Dir: dir}
	t.Cleanup(r.Close)
	if r.Certs, err = pki.Create(c, time.Now()); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		m := r.NewMachine(n)
		m.Facts = node.Facts{
			Arch: "amd64", Systemd: true, Cgroup: 2, CPUs: 2, MemoryBytes: 4 << 30, Hostname: n.Name, MachineID: n.Name,
			Addresses: map[string]string{n.Address.String(): "eth0"}, Resolvers: []string{"192.0.2.53"},
			DiskFree: map[string]int64{"/": 100 << 30},
		}
		r.Machines = append(r.Machines, m)
	}
	return r
}

// Log is an [event.Sink] that records all events.
type Log struct {
	mu     sync.Mutex
	Events []event.Event
}

// Emit appends e to l.Events. It may be called concurrently.
func (l *Log) Emit(e event.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Events = append(l.Events, e)
}

// Unprivileged is the local host, on which commands never run as root.
type Unprivileged struct{ *host.Local }

// Run runs c as the user of the test.
func (u Unprivileged) Run(ctx context.Context, c host.Command) error {
	c.Root = false
	return u.Local.Run(ctx, c)
}

// StartSSHServer starts an SSH server in this process. It returns the settings that reach the server, and the same settings
// with a closed port.
func StartSSHServer(t *testing.T) (reachable, silent config.SSH) {
	t.Helper()
	server := hosttest.ServeInProcess(t, "")
	reachable = config.SSH{User: "root", Port: server.Port, PrivateKey: server.Key,
		KnownHosts: hosttest.KnownHosts(t, server), Timeout: 5 * time.Second}
	silent = reachable
	silent.Port = 1
	return reachable, silent
}

// RedirectHost is a host whose connections all lead to the address To, and whose commands do nothing.
type RedirectHost struct {
	Unprivileged
	To string
}

// Dial connects to d.To, whatever address is asked for.
func (d RedirectHost) Dial(ctx context.Context, network, _ string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, network, d.To)
}

// Run succeeds without running the command.
func (d RedirectHost) Run(context.Context, host.Command) error { return nil }

// ServeNodes starts a fake API server that is ready and lists nodes, marked as managed by Slipway. It connects r's
// first machine, cp-1, to that server.
func ServeNodes(t *testing.T, r *fleet.Fleet, nodes ...corev1.Node) {
	t.Helper()
	pair := r.Certs.NodeLeaves("cp-1")[pki.APIServer]
	cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	for i := range nodes {
		nodes[i].Annotations = map[string]string{"slipway.dev/owned": "{}"}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("ok")) })
	mux.HandleFunc("GET /api/v1/nodes", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(corev1.NodeList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "NodeList"},
			Items: nodes})
	})
	server := httptest.NewUnstartedServer(mux)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS12}
	server.StartTLS()
	t.Cleanup(server.Close)
	r.Machines[0].Host = RedirectHost{To: server.Listener.Addr().String()}
}

// NewAPINode returns a Node object with that name, role label and internal IP address.
func NewAPINode(name, role, address string) corev1.Node {
	return corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"node-role.kubernetes.io/" + role: ""}},
		Status:     corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: address}}},
	}
}

// DirHost is a host whose file system is the local directory Root.
type DirHost struct {
	Unprivileged
	Root string
}

// Run runs c locally, with Root before each argument that is an absolute path.
func (f DirHost) Run(ctx context.Context, c host.Command) error {
	c.Args = slices.Clone(c.Args)
	for i, arg := range c.Args {
		if filepath.IsAbs(arg) {
			c.Args[i] = filepath.Join(f.Root, arg)
		}
	}
	return f.Unprivileged.Run(ctx, c)
}

// Write creates files below f.Root, from their contents by path.
func (f DirHost) Write(t *testing.T, files map[string]string) {
	t.Helper()
	for path, text := range files {
		path = filepath.Join(f.Root, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// Deploy makes the facts of r's machines report the certificates that certs has for them.
func Deploy(r *fleet.Fleet, certs *pki.Set) {
	for _, m := range r.Machines {
		m.Facts.Certificates = map[string][]byte{}
		for _, l := range pki.Leaves() {
			if block, _ := pem.Decode(certs.NodeLeaves(m.Node.Name)[l.Name].Cert); block != nil {
				m.Facts.Certificates[l.CertificatePath(m.Node.Role)] = block.Bytes
			}
		}
	}
}
