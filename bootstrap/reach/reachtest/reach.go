// Package reachtest provides reaches for tests: machines with facts, hosts backed by a directory, a fake API server, and
// a real etcd of three members.
package reachtest

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/archive/archivetest"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/bundle/bundletest"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/host/hosttest"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// NewNode returns a node with that name, role and IP address.
func NewNode(name string, role config.Role, address string) config.Node {
	return config.Node{Name: name, Role: role, Address: netip.MustParseAddr(address)}
}

// New returns a reach with keys, a state directory and a bundle. Its machines cp-1, w-1 and lb-1 have facts and no
// connections.
func New(t *testing.T) *reach.Reach {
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
	bundles, err := bundle.OpenSet(bundle.Search{Kubernetes: c.Kubernetes, Path: path})
	if err != nil {
		t.Fatal(err)
	}
	c.StateDir = filepath.Join(t.TempDir(), "state")
	dir, err := statedir.Open(c.StateDir)
	if err != nil {
		t.Fatal(err)
	}
	via := &reach.Reach{Cluster: c, Sink: event.Discard, Binaries: agent.BinariesWithoutContent(),
		Bundles: bundles, Bundle: bundles.First(), Dir: dir}
	t.Cleanup(via.Close)
	if via.Certs, err = pki.Create(c, time.Now()); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		m := via.NewMachine(n)
		m.Facts = node.Facts{
			Arch: "amd64", Systemd: true, Cgroup: 2, CPUs: 2, MemoryBytes: 4 << 30, Hostname: n.Name, MachineID: n.Name,
			Addresses: map[string]string{n.Address.String(): "eth0"}, Resolvers: []string{"192.0.2.53"},
			DiskFree: map[string]int64{"/": 100 << 30},
		}
		via.Machines = append(via.Machines, m)
	}
	return via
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
func ServeNodes(t *testing.T, via *reach.Reach, nodes ...corev1.Node) {
	t.Helper()
	pair := via.Certs.NodeLeaves("cp-1")[pki.APIServer]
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
	via.Machines[0].Host = RedirectHost{To: server.Listener.Addr().String()}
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
func Deploy(via *reach.Reach, certs *pki.Set) {
	for _, m := range via.Machines {
		m.Facts.Certificates = map[string][]byte{}
		for _, l := range pki.Leaves() {
			if block, _ := pem.Decode(certs.NodeLeaves(m.Node.Name)[l.Name].Cert); block != nil {
				m.Facts.Certificates[l.CertificatePath(m.Node.Role)] = block.Bytes
			}
		}
	}
}

// Objections returns the diagnostics of an [hclfile.Error], each as "summary: detail". It returns nil for nil, and
// fails the test for any other error.
func Objections(t *testing.T, err error) []string {
	t.Helper()
	if err == nil {
		return nil
	}
	var refused *hclfile.Error
	if !errors.As(err, &refused) {
		t.Fatalf("not an error about the file: %v", err)
	}
	var out []string
	for _, d := range refused.Diags {
		out = append(out, d.Summary+": "+d.Detail)
	}
	return out
}

// WantErrorContains fails the test unless err is not nil and its message contains all parts.
func WantErrorContains(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, p := range parts {
		if err == nil || !strings.Contains(err.Error(), p) {
			t.Errorf("%v does not say %q", err, p)
		}
	}
}

// HasEvent reports whether l has an event of that kind whose message contains part.
func HasEvent(l *Log, kind event.Kind, part string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.Events {
		if e.Kind == kind && strings.Contains(e.Message, part) {
			return true
		}
	}
	return false
}

// NewInitCluster returns a cluster of one control plane, as slipway init makes it. endpoint is its virtual IP with port, or ""
// for none.
func NewInitCluster(t *testing.T, endpoint string) *config.Cluster {
	t.Helper()
	c := &config.Cluster{Name: "test", Kubernetes: kubeversion.Default(),
		Nodes: []config.Node{NewNode("cp-1", config.ControlPlane, "10.0.0.11")}}
	c.LoadBalancer.Kind = config.Direct
	if endpoint != "" {
		c.Endpoint, c.LoadBalancer.Kind = netip.MustParseAddrPort(endpoint), config.VIP
	}
	out, err := config.Complete("flags", c,
		config.LoadOptions{Stored: true, StateDir: "/var/lib/slipway/cluster/state"})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// NewDeclarationAPI returns a fake API client that holds these Nodes and the declaration of a cluster with that Kubernetes
// version.
func NewDeclarationAPI(t *testing.T, version string, more ...corev1.Node) *kube.Client {
	t.Helper()
	declared := NewInitCluster(t, "10.0.0.100:6443")
	declared.Kubernetes = version
	m := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: layout.DeclarationConfigMap, Namespace: metav1.NamespaceSystem},
		Data:       map[string]string{components.DeclarationKey: string(config.Write(declared))},
	}
	client := &kube.Client{Typed: fake.NewClientset(m)}
	for _, n := range more {
		if _, err := client.Typed.CoreV1().Nodes().Create(t.Context(), &n, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	return client
}

// Rotated returns a copy of certs after the first phases of a rotation of keys: 1 for [pki.Trusting], 2 for
// [pki.Issuing], and 3 for all.
func Rotated(t *testing.T, certs *pki.Set, phases int, keys ...pki.Key) *pki.Set {
	t.Helper()
	certs = certs.Clone()
	begin := func(now time.Time) error {
		return certs.BeginRotation(keys, config.PKI{Algorithm: "ecdsa-p256", CALifetime: 10 * 365 * 24 * time.Hour}, now)
	}
	for _, phase := range []func(time.Time) error{begin, certs.SwitchKeys, certs.FinishRotation}[:phases] {
		if err := phase(time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	return certs
}

// MadeWith returns a change for [NewArchive] that gives the archive the keys certs, and their signature.
func MadeWith(t *testing.T, certs *pki.Set) func(*archive.Contents) {
	t.Helper()
	signer, err := certs.CASigner()
	if err != nil {
		t.Fatal(err)
	}
	return func(c *archive.Contents) {
		c.Secrets, c.Signer, c.Manifest.Keyring = IrreplaceableFiles(certs), signer, schedule.DescribeKeyring(certs)
		c.Secrets[pki.KeyringPath] = certs.Keyring()
	}
}

// Recipient is a valid age recipient for tests that never decrypt.
const Recipient = "age1t7rxyev2z3rw82stdlrrepyc39nvn86l5078zqkf5uasdy86jp6svpy7pa"

// IrreplaceableFiles returns the contents of the files at [pki.IrreplaceablePaths] on a control plane with these keys, by
// path.
func IrreplaceableFiles(certs *pki.Set) map[string][]byte {
	files := map[string][]byte{
		pki.ServiceAccountPath + ".pub": certs.ServiceAccount.Cert,
		pki.ServiceAccountPath + ".key": certs.ServiceAccount.Key,
		pki.EncryptionPath: []byte("resources:\n- resources: [secrets]\n  providers:\n  - secretbox: {keys: " +
			"[{name: a, secret: " + base64.StdEncoding.EncodeToString(certs.EncryptionKey) + "}]}\n"),
	}
	for _, a := range pki.Authorities() {
		files[a.Path+".crt"], files[a.Path+".key"] = certs.CA(a.Name).Cert, certs.CA(a.Name).Key
	}
	return files
}

// NewArchive writes a backup archive of r's cluster, and returns its path and the path of the age identity that
// decrypts it, as the cluster's key does. change may edit the contents first, or be nil.
func NewArchive(t *testing.T, via *reach.Reach, change func(*archive.Contents)) (path, identity string) {
	t.Helper()
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	recipient, err := archive.ParseRecipient(key.Recipient().String())
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	identity = filepath.Join(dir, "key.txt")
	if err := os.WriteFile(identity, []byte(key.String()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := archive.Contents{
		Manifest: archive.Manifest{
			Taken: time.Now().Add(-time.Hour), Cluster: archive.Cluster{Name: via.Cluster.Name, ID: via.Certs.ClusterID()},
			Node:     "cp-1",
			Versions: archive.Versions{Kubernetes: versiontest.LaterPatch(), Etcd: "3.6.14"},
			Etcd: archive.Etcd{Revision: 4000, Members: []archive.Member{
				{Name: "cp-0", Peer: "https://10.0.0.10:2380"}, {Name: "cp-1", Peer: "https://10.0.0.11:2380"},
			}},
		},
		Spec: config.Write(via.Cluster), Secrets: IrreplaceableFiles(via.Certs), Snapshot: archivetest.Snapshot(make([]byte, 4096)),
		Recipients: []archive.Recipient{recipient},
	}
	if c.Signer, err = via.Certs.CASigner(); err != nil {
		t.Fatal(err)
	}
	if change != nil {
		change(&c)
	}
	if keys, err := pki.Rebuild(map[string]map[string][]byte{"cp-1": c.Secrets}); err == nil { // a test may spoil them
		if c.Recipients, err = schedule.WithClusterKey(c.Recipients, keys); err != nil {
			t.Fatal(err)
		}
	}
	path = filepath.Join(dir, "prod.slipway")
	if _, err := archive.Create(path, c); err != nil {
		t.Fatal(err)
	}
	return path, identity
}
