package apply

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/bootstrap/reach/reachtest"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
	"github.com/slipway/slipway/internal/statedir"
)

func TestGuardNodes(t *testing.T) {
	cp1, cp2, cp3 := reachtest.NewNode("cp-1", config.ControlPlane, "10.0.0.11"), reachtest.NewNode("cp-2", config.ControlPlane, "10.0.0.12"), reachtest.NewNode("cp-3", config.ControlPlane, "10.0.0.13")
	w1, w2 := reachtest.NewNode("w-1", config.Worker, "10.0.0.21"), reachtest.NewNode("w-2", config.Worker, "10.0.0.22")
	moved, worker := cp2, cp2
	moved.Address, worker.Role = netip.MustParseAddr("10.0.0.99"), config.Worker
	w1moved, w1named, w1lb := w1, w1, w1
	w1moved.Address, w1named.Name, w1lb.Role = netip.MustParseAddr("10.0.0.99"), "w-9", config.LoadBalancer
	w1swapped, w2swapped := w1, w2
	w1swapped.Address, w2swapped.Address = w2.Address, w1.Address
	role := func(n config.Node) string {
		return "Changed role: " + n.Name + " was applied as a " + string(n.Role) + ". Write role = \"" + string(n.Role) + "\", or take the block out of the file, apply, and put it back with its new role."
	}
	cp2on3, w9 := cp2, w1named
	cp2on3.Address = cp3.Address
	for name, test := range map[string]struct {
		before, now []config.Node
		want        []string
	}{
		"a first time":              {nil, []config.Node{cp1, cp2, cp3}, nil},
		"the same":                  {[]config.Node{cp1, cp2, cp3, w1}, []config.Node{cp3, cp1, cp2, w1}, nil},
		"other workers":             {[]config.Node{cp1, w1}, []config.Node{cp1, w2}, nil},
		"more":                      {[]config.Node{cp1, w1}, []config.Node{cp1, cp2, cp3, w1}, nil},
		"fewer":                     {[]config.Node{cp1, cp2, cp3}, []config.Node{cp1}, nil},
		"one by another":            {[]config.Node{cp1, cp2, cp3}, []config.Node{cp1, cp2, reachtest.NewNode("cp-4", config.ControlPlane, "10.0.0.14")}, nil},
		"turned worker":             {[]config.Node{cp1, cp2, cp3}, []config.Node{cp1, worker, cp3}, []string{role(cp2)}},
		"turned into one":           {[]config.Node{cp1, worker, w1}, []config.Node{cp1, cp2, w1}, []string{role(worker)}},
		"a control plane's address": {[]config.Node{cp1, cp2, cp3}, []config.Node{cp1, moved, cp3}, nil},
		"the address of a member that leaves": {[]config.Node{cp1, cp2, cp3}, []config.Node{cp1, cp2on3},
			[]string{"Address in use: etcd knows 10.0.0.13 as the address of cp-3, which leaves the cluster. Give cp-2 another address until cp-3 has left."}},
		"a worker's address":             {[]config.Node{cp1, w1}, []config.Node{cp1, w1moved}, nil},
		"swapped addresses":              {[]config.Node{cp1, w1, w2}, []config.Node{cp1, w1swapped, w2swapped}, nil},
		"a new node at a former address": {[]config.Node{cp1, w1}, []config.Node{cp1, w1moved, w9}, nil},
		"a worker's name": {[]config.Node{cp1, w1}, []config.Node{cp1, w1named},
			[]string{`Changed name: The machine at 10.0.0.21 was applied as w-1, and a node cannot be renamed in place. Write node "w-1", or take the block out of the file, apply, and put it back with its new name.`}},
		"a worker's role": {[]config.Node{cp1, w1}, []config.Node{cp1, w1lb},
			[]string{`Changed role: w-1 was applied as a worker. Write role = "worker", or take the block out of the file, apply, and put it back with its new role.`}},
	} {
		r := fixedMembers(t)
		if test.before != nil {
			if err := r.via.Dir.Update(func(s *statedir.State) { s.SetNodes(test.before) }); err != nil {
				t.Fatal(err)
			}
		}
		r.via.Cluster.Nodes = test.now
		if diff := cmp.Diff(test.want, reachtest.Objections(t, r.guardFile())); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

// TestGuardApplied: what runs was made with these, and nothing makes it follow another.
func TestGuardApplied(t *testing.T) {
	r := fixedMembers(t)
	if err := r.guardFile(); err != nil {
		t.Errorf("a first time: %v", err)
	}
	if err := r.removal.SaveApplied(r.rollout().Applied()); err != nil {
		t.Fatal(err)
	}
	if err := r.guardFile(); err != nil {
		t.Errorf("the same again: %v", err)
	}
	r.via.Cluster.Network.DNS, r.via.Cluster.Network.Services, r.via.Cluster.Kubernetes = "k8s.example.com", netip.MustParsePrefix("10.97.0.0/16"), versiontest.Previous()
	const tail = " Write what was applied; `slipway destroy` begins anew."
	want := []string{
		`Changed version: The cluster runs ` + kubeversion.Default() + `, and an apply goes up only. ` + "Write `kubernetes = \"" + kubeversion.Default() + "\"`; `slipway rollback` takes the last change of version back where what is stored by now allows it.",
		`Changed range: network.services cannot be changed in a running cluster yet: it was applied as "10.96.0.0/16", and the file says "10.97.0.0/16".` + tail,
		`Changed domain: network.dns cannot be changed in a running cluster yet: it was applied as "cluster.local", and the file says "k8s.example.com".` + tail,
	}
	if diff := cmp.Diff(want, reachtest.Objections(t, r.guardFile())); diff != "" {
		t.Error(diff)
	}
}

// TestGuardShowsTheLine: the refusal comes although no machine can be reached, with the place in the user's file.
func TestGuardShowsTheLine(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("HOME", dir)
	path := filepath.Join(dir, "cluster.hcl")
	write := func(name string) *config.Cluster {
		text := "cluster \"test\" { kubernetes = \"" + kubeversion.Default() + "\" }\nnode \"cp-1\" {\n  role = \"control-plane\"\n  address = \"10.0.0.11\"\n}\n" +
			"node \"" + name + "\" {\n  role = \"worker\"\n  address = \"10.0.0.21\"\n}\n"
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := config.Read(path, config.LoadOptions{NoSSH: true})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	r := fixedMembers(t)
	r.via.Cluster = write("w-1")
	if err := r.removal.SaveApplied(r.rollout().Applied()); err != nil {
		t.Fatal(err)
	}
	r.via.Cluster = write("w-9")
	r.via.Machines = nil
	_, err := r.compare(t.Context())
	if err == nil || !strings.Contains(err.Error(), "cluster.hcl line 6") || !strings.Contains(err.Error(), `node "w-9" {`) || !strings.Contains(err.Error(), "Changed name") {
		t.Errorf("%v", err)
	}
}

// TestGuardFlags: the version that the cluster goes to must know the file's flags, whatever version it comes from.
func TestGuardFlags(t *testing.T) {
	r := fixedMembers(t)
	if err := r.removal.SaveApplied(r.rollout().Applied()); err != nil {
		t.Fatal(err)
	}
	r.via.Cluster.Flags = map[string]map[string]string{
		"etcd":           {"quota-backend-byte": "1", "max-snapshots": "3", "config": "x"},
		"kube-scheduler": {"no-such-flag": "1", "v": "4"},
	}
	unknown := func(version string) []string {
		return []string{
			"Unknown flag: etcd of release " + kubeversion.Etcd(version) + ` has no flag --quota-backend-byte. Did you mean "quota-backend-bytes"?`,
			"Unknown flag: kube-scheduler of Kubernetes " + version + " has no flag --no-such-flag.",
		}
	}
	if diff := cmp.Diff(unknown(kubeversion.Default()), reachtest.Objections(t, r.guardFile())); diff != "" {
		t.Error(diff)
	}
	// On the way back they are judged by the version before.
	begun := time.Now()
	if err := r.via.Dir.Update(func(s *statedir.State) {
		s.SetVersionChange(statedir.VersionChange{From: versiontest.Previous(), To: kubeversion.Default(), Begun: begun, Finished: begun})
	}); err != nil {
		t.Fatal(err)
	}
	r.options.Rollback = true
	if diff := cmp.Diff(unknown(versiontest.Previous()), reachtest.Objections(t, r.guardFile())); diff != "" {
		t.Error(diff)
	}
	warnings, err := desired.FlagWarnings(r.via)
	etcd := kubeversion.Etcd(versiontest.Previous())
	want := []string{
		"--config of etcd of release " + etcd + " is deprecated: it has no effect",
		"--max-snapshots of etcd of release " + etcd + " is deprecated",
		"the bundle's etcd is release , and the flags of the file were checked by those of " + etcd,
	}
	if diff := cmp.Diff(want, warnings); err != nil || diff != "" {
		t.Errorf("%v: %s", err, diff)
	}
	r.via.Cluster.Kubernetes, r.via.Cluster.Flags = "1.1.0", map[string]map[string]string{"kube-scheduler": {"no-such-flag": "1"}}
	warnings, err = desired.FlagWarnings(r.via)
	if refused, err := preflight.RefusedFlags(r.via.Cluster); err != nil || len(refused) > 0 {
		t.Errorf("a version without a table: %v, %v", refused, err)
	}
	if diff := cmp.Diff([]string{"the flags of kube-scheduler are not checked: which ones it takes in Kubernetes 1.1.0 is not known to this slipway"}, warnings); err != nil || diff != "" {
		t.Errorf("%v: %s", err, diff)
	}
	r.via.Machines = r.via.Machines[1:]
	if warnings, err := desired.FlagWarnings(r.via); err != nil || len(warnings) > 0 {
		t.Errorf("on a worker alone: %q, %v", warnings, err)
	}
}

// TestProtectedFlags: a file that would take away a protection is refused at its line, whether its cluster runs already or not, and so is a declaration.
func TestProtectedFlags(t *testing.T) {
	file := filepath.Join(t.TempDir(), "cluster.hcl")
	err := os.WriteFile(file, []byte(`cluster "a" { kubernetes = "`+kubeversion.Default()+`" }
component "kube-apiserver" {
  flags = {
    "enable-admission-plugins"  = "AlwaysPullImages"
    "disable-admission-plugins" = "NodeRestriction"
    "oidc-issuer-url"           = "https://id.example.com"
  }
}
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
`), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	c, err := config.Read(file, config.LoadOptions{NoSSH: true})
	if err != nil {
		t.Fatalf("a file that was right once is good enough to look at its cluster, and to destroy it: %v", err)
	}
	r := fixedMembers(t)
	r.via.Cluster = c
	err = r.guardFile()
	want := []string{
		`Protected flag: --disable-admission-plugins of kube-apiserver cannot be "NodeRestriction": only plugins that fill in defaults can be off: DefaultIngressClass, DefaultStorageClass, DefaultTolerationSeconds, PodTopologyLabels.`,
		"Protected flag: --oidc-issuer-url of kube-apiserver cannot be set: Slipway writes the API servers' authentication configuration, and they do not start with both. Use an oidc block.",
	}
	if diff := cmp.Diff(want, reachtest.Objections(t, err)); diff != "" {
		t.Error(diff)
	}
	if err != nil && !strings.Contains(err.Error(), "cluster.hcl line 5") {
		t.Errorf("without its place: %v", err)
	}
	if told, err := desired.FlagWarnings(r.via); err != nil || len(told) != 1 || !strings.HasPrefix(told[0], file+" line 4: with AlwaysPullImages, new pods of kube-proxy") {
		t.Errorf("%q, %v", told, err)
	}
}

// TestAChangeOfVersionIsNotAppliedYet: while it is under way, the cluster counts as one of the version that it leaves.
func TestAChangeOfVersionIsNotAppliedYet(t *testing.T) {
	older, newer := versiontest.Previous(), kubeversion.Default()
	for _, test := range []struct {
		rollback    bool
		leaves, aim string
	}{{false, older, newer}, {true, newer, older}} {
		r := fixedMembers(t)
		r.options.Rollback = test.rollback
		if err := r.via.Dir.Update(func(s *statedir.State) {
			s.SetVersionChange(statedir.VersionChange{From: older, To: newer, Begun: time.Now()})
		}); err != nil {
			t.Fatal(err)
		}
		if err := r.guardFile(); err != nil {
			t.Fatal(err)
		}
		if aim, applied := r.via.Cluster.Kubernetes, r.rollout().Applied().Kubernetes; aim != test.aim || applied != test.leaves {
			t.Errorf("the run installs %s and counts %s as applied, want %+v", aim, applied, test)
		}
	}
}
