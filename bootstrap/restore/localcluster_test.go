package restore

import (
	"crypto/tls"
	"errors"
	"io"
	stdlog "log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/reach/reachtest"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// TestRestoreHere: what a machine that is in no cluster becomes part of stands in the archive, and it is all there is of it.
func TestRestoreHere(t *testing.T) {
	via := reachtest.New(t)
	path, identity := reachtest.NewArchive(t, via, nil)
	_, _, _, err := LocalOptions{Archive: path, Identities: []string{identity}, Node: "cp-9", Address: netip.MustParseAddr("10.0.0.19")}.Cluster(t.Context())
	reachtest.WantErrorContains(t, err, "hold the endpoint (lb-1)")
	via.Cluster.Nodes = via.Cluster.Nodes[:2]
	via.Cluster.Nodes[0].Taints = nil // as a file with workers may leave it
	path, identity = reachtest.NewArchive(t, via, nil)
	was := via.Cluster.ControlPlanes()
	for name, c := range map[string]struct {
		here   LocalOptions
		others int
		labels bool
	}{
		"a new machine":                     {LocalOptions{Node: "cp-9", Address: netip.MustParseAddr("10.0.0.19")}, len(was), false},
		"one of that name, at a new place":  {LocalOptions{Node: was[0].Name, Address: netip.MustParseAddr("10.0.0.19")}, len(was), true},
		"one of that name, where it was":    {LocalOptions{Node: was[0].Name, Address: was[0].Address}, len(was) - 1, true},
		"a new one at the place of another": {LocalOptions{Node: "cp-9", Address: was[0].Address}, len(was) - 1, false},
	} {
		c.here.Archive, c.here.Identities = path, []string{identity}
		got, here, others, err := c.here.Cluster(t.Context())
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		n := got.Nodes[0]
		if len(got.Nodes) != 1 || n.Name != c.here.Node || here != n.Name || n.Address != c.here.Address || n.Role != config.ControlPlane || len(others) != c.others {
			t.Errorf("%s: %+v, others %+v", name, got.Nodes, others)
		}
		if !slices.Equal(n.Taints, []config.Taint{declaration.ControlPlaneTaint}) {
			t.Errorf("%s: pods of dead workers would come to it: %v", name, n.Taints)
		}
		if got.Name != via.Cluster.Name || got.Endpoint != via.Cluster.Endpoint || got.File != declaration.File || got.StateDir != declaration.StateDir {
			t.Errorf("%s: %s, %s, %s, %s", name, got.Name, got.Endpoint, got.File, got.StateDir)
		}
		if safefile.Exists(declaration.File) {
			t.Fatalf("%s: something was kept", name)
		}
	}
}

// TestRestoreHereWithoutBalancer: the endpoint is the machine's own address, whichever that is.
func TestRestoreHereWithoutBalancer(t *testing.T) {
	via := reachtest.New(t)
	path, identity := reachtest.NewArchive(t, via, func(c *archive.Contents) {
		c.Spec = []byte("cluster \"prod\" {\n  kubernetes = \"" + kubeversion.Default() + "\"\n  endpoint = \"10.0.0.11:6443\"\n}\nnode \"cp-1\" {\n  role = \"control-plane\"\n  address = \"10.0.0.11\"\n}\n")
	})
	got, _, others, err := LocalOptions{Archive: path, Identities: []string{identity}, Node: "cp-2", Address: netip.MustParseAddr("10.0.0.12")}.Cluster(t.Context())
	if err != nil || got.Endpoint.String() != "10.0.0.12:6443" || len(others) != 1 {
		t.Errorf("%+v, %+v, %v", got, others, err)
	}
	path, identity = reachtest.NewArchive(t, via, func(c *archive.Contents) {
		c.Spec = []byte("cluster \"prod\" {\n  kubernetes = \"1.20.0\"\n  endpoint = \"api.example.com:6443\"\n}\nnode \"cp-1\" {\n  role = \"control-plane\"\n  address = \"10.0.0.11\"\n}\n")
	})
	named := LocalOptions{Archive: path, Identities: []string{identity}, Node: "cp-2", Address: netip.MustParseAddr("10.0.0.12")}
	_, _, _, err = named.Cluster(t.Context())
	reachtest.WantErrorContains(t, err, `Unsupported Kubernetes version, expected a patch release of `+kubeversion.Known().String())
	if told := new(exit.Error); !errors.As(err, &told) || !strings.Contains(told.Error(), " cannot be used: ") || !strings.Contains(told.Remedy(), "--kubernetes") {
		t.Error(err)
	}
	named.Kubernetes = kubeversion.Default()
	if got, _, _, err = named.Cluster(t.Context()); err != nil || got.EndpointText() != "api.example.com:6443" || got.Kubernetes != kubeversion.Default() {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestRestoreHereRefused(t *testing.T) {
	via := reachtest.New(t)
	local := reach.Local{Root: t.TempDir()}
	home := local.Path(layout.Home)
	if err := os.MkdirAll(home, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(home, "inventory.json"), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, _, _, err := LocalOptions{Local: local}.Cluster(t.Context())
	reachtest.WantErrorContains(t, err, "`slipway apply` made this machine")
	_, _, _, err = LocalOptions{Archive: filepath.Join(home, "inventory.json")}.Cluster(t.Context())
	reachtest.WantErrorContains(t, err, "no backup")

	_, _, _, err = LocalOptions{Archive: filepath.Join(home, "none")}.Cluster(t.Context())
	reachtest.WantErrorContains(t, err, "none: no such file or directory")
	page := make([]byte, 4096)
	copy(page[16:], []byte{0xED, 0xDA, 0x0C, 0xED}) // as bbolt marks it
	if err := os.WriteFile(filepath.Join(home, "s.db"), page, 0o600); err != nil {
		t.Fatal(err)
	}
	_, _, _, err = LocalOptions{Archive: filepath.Join(home, "s.db")}.Cluster(t.Context())
	reachtest.WantErrorContains(t, err, "s.db: it is damaged")

	read, err := declaration.Complete(via.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	c := *read
	for want, h := range map[string]LocalOptions{
		"this machine is cp-1 in its cluster":                   {Node: "cp-7"},
		"this machine has the address 10.0.0.11 in its cluster": {Address: netip.MustParseAddr("10.0.0.99")},
	} {
		_, _, _, err := h.fromMachine(t.Context(), &c, "cp-1")
		reachtest.WantErrorContains(t, err, want)
	}
	path, identity := reachtest.NewArchive(t, via, nil)
	other, otherIdentity := reachtest.NewArchive(t, via, func(of *archive.Contents) {
		c := *via.Cluster
		c.PKI.ExtraSANs = []string{"api.example.com"}
		of.Spec = config.Write(&c)
	})
	for path, want := range map[string]string{path: "", other: "differ in more than nodes and version", filepath.Join(home, "inventory.json"): ""} {
		got, here, others, err := LocalOptions{Archive: path, Identities: []string{identity, otherIdentity}, Kubernetes: versiontest.Previous()}.fromMachine(t.Context(), &c, "cp-1")
		if want != "" {
			reachtest.WantErrorContains(t, err, want)
		} else if err != nil || here != "cp-1" || len(got.Nodes) != 1 || len(others) != 0 || got.Kubernetes != versiontest.Previous() {
			t.Errorf("%+v, %v", got, err)
		}
	}
	c.Nodes = append([]config.Node{{Name: "w-9", Role: config.Worker, Address: netip.MustParseAddr("10.0.0.29")}}, c.Nodes...)
	_, _, _, err = LocalOptions{}.fromMachine(t.Context(), &c, "w-9")
	reachtest.WantErrorContains(t, err, "is a worker")
}

// TestRestoreHereAgain: what a restore on a machine that was in no cluster has kept of the cluster is what it goes on with.
func TestRestoreHereAgain(t *testing.T) {
	via := reachtest.New(t)
	via.Cluster.Nodes, via.Cluster.LoadBalancer.Interface = via.Cluster.Nodes[:2], "eth-of-another"
	path, identity := reachtest.NewArchive(t, via, nil)
	h := LocalOptions{Archive: path, Identities: []string{identity}, Node: "cp-9", Address: netip.MustParseAddr("10.0.0.19")}
	kept, here, _, err := h.Cluster(t.Context())
	if err != nil || kept.LoadBalancer.Interface != "" {
		t.Fatalf("%+v, %v", kept, err)
	}
	if _, _, _, err := h.fromMachine(t.Context(), kept, here); err != nil {
		t.Error(err)
	}
	// Of another cluster it is told where that is looked at, and not how to make this machine part of that.
	via.Cluster.Name = "staging"
	h.Archive, h.Identities[0] = reachtest.NewArchive(t, via, nil)
	if _, _, _, err := h.fromMachine(t.Context(), kept, here); err != nil {
		t.Error(err)
	}
}

// TestJudgeHere: whoever cannot be asked must not look alive, and has to be said to be dead.
func TestJudgeHere(t *testing.T) {
	via := reachtest.New(t)
	via.LocalNode, via.Machines = "cp-1", nil
	judge := func(gone ...string) error {
		m := via.NewMachine(config.Node{Name: "cp-2", Role: config.ControlPlane, Address: netip.MustParseAddr("127.0.0.94")})
		here := newRestore(via, Options{Gone: gone})
		here.source = new(source)
		return here.withMissing(here.judgeFormer(t.Context(), m))
	}
	reachtest.WantErrorContains(t, judge(), "cannot be told from here")
	if err := judge("cp-2"); err != nil {
		t.Error(err)
	}
	alive, err := net.Listen("tcp", "127.0.0.94:6443")
	if err != nil {
		t.Fatal(err)
	}
	defer alive.Close()
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = stdlog.New(io.Discard, "", 0) // whoever only looks hangs up
	server.Listener.Close()
	server.Listener = alive
	leaf := via.Certs.NodeLeaves("cp-1")[pki.APIServer]
	own, err := tls.X509KeyPair(leaf.Cert, leaf.Key)
	if err != nil {
		t.Fatal(err)
	}
	var shows atomic.Pointer[tls.Config] // nil for that of httptest, which another authority has signed
	server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return shows.Load(), nil }}
	server.StartTLS()
	defer server.Close()
	if err := judge("cp-2"); err != nil {
		t.Errorf("by now it is somebody else's: %v", err)
	}
	reachtest.WantErrorContains(t, judge(), "another cluster takes connections at 127.0.0.94, port 6443")
	shows.Store(&tls.Config{Certificates: []tls.Certificate{own}})
	reachtest.WantErrorContains(t, judge("cp-2"), "it takes connections at 127.0.0.94, port 6443")
	file := filepath.Join(t.TempDir(), "a;b.slipway")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	j := &statedir.Restore{File: file, Kubernetes: "1.29.4", Former: []statedir.FormerNode{{Name: "cp-2"}, {Name: "cp-3"}}}
	s := &statedir.State{Unfinished: statedir.Unfinished{Restore: j}}
	if got := exit.Remedy(operation.GuardRestore(via, s)); got != "`slipway backup restore '"+file+"' --kubernetes 1.29.4 --gone cp-2,cp-3` finishes it" {
		t.Error(got)
	}
}

// TestRestoreHereExchanged: what this machine becomes is read from the archive before anybody has looked at its signature, and held to what is restored.
func TestRestoreHereExchanged(t *testing.T) {
	via := reachtest.New(t)
	via.Cluster.Nodes = via.Cluster.Nodes[:2]
	path, identity := reachtest.NewArchive(t, via, nil)
	other, otherIdentity := reachtest.NewArchive(t, via, func(c *archive.Contents) {
		c.Spec = append(c.Spec, "backup {\n  schedule   = \"daily\"\n  recipients = [\""+reachtest.Recipient+"\"]\n}\n"...)
	})
	for archive, want := range map[string]string{path: "", other: "changed while it was read"} {
		h := LocalOptions{Archive: path, Identities: []string{identity}, Node: "cp-9", Address: netip.MustParseAddr("10.0.0.19")}
		c, here, _, err := h.Cluster(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		s, err := openSource(archive, []string{identity, otherIdentity}, maxSnapshotSize(via))
		if err != nil {
			t.Fatal(err)
		}
		on := newRestore(&reach.Reach{Cluster: c, Options: reach.Options{LocalNode: here}, Sink: via.Sink, Dir: via.Dir}, Options{})
		on.source = s
		if err := on.guardInputs(); want != "" {
			reachtest.WantErrorContains(t, err, want)
		} else if err != nil {
			t.Error(err)
		}
	}
}

// An upgrade by hand closes an old cluster. The snapshot from before it must stay the way back.
func TestClosingByAnUpgradeIsNoOtherSetting(t *testing.T) {
	closed := reachtest.New(t).Cluster
	closed.Firewall.Restrict = config.Restricted
	for restrict, want := range map[config.Restriction]bool{config.RestrictedLater: true, config.Unrestricted: false} {
		archived := *closed
		archived.Firewall.Restrict = restrict
		if got := sharedSettings(&archived) == sharedSettings(closed); got != want {
			t.Errorf("restriction %d counts as the same settings: got %t, want %t", restrict, got, want)
		}
	}
}
