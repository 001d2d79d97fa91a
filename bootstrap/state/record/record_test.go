package record

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/reach/reachtest"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/statedir"
)

// team is a cluster whose only control plane keeps the record in memory, and the operators who apply to it.
type team struct {
	t      *testing.T
	plane  *controlPlane
	origin *reach.Reach
}

// controlPlane answers the two requests that read and write the record. It has no API server.
type controlPlane struct {
	reachtest.RedirectHost
	record []byte
}

func (p *controlPlane) Run(_ context.Context, c host.Command) (err error) {
	switch c.Args[len(c.Args)-1] {
	case call.WriteRecord.Name:
		p.record, err = io.ReadAll(c.Stdin)
	case node.RecordFile:
		_, err = fmt.Fprintf(c.Stdout, "0 %s\n", base64.StdEncoding.EncodeToString(p.record))
	}
	return err
}

func newTeam(t *testing.T) *team {
	return &team{t, &controlPlane{RedirectHost: reachtest.RedirectHost{To: "127.0.0.1:1"}}, reachtest.New(t)}
}

func (tm *team) must(err error) {
	tm.t.Helper()
	if err != nil {
		tm.t.Fatal(err)
	}
}

// operator is one state directory, with a cluster file and manifests.
type operator struct {
	*team
	via     *reach.Reach
	objects map[string][]byte
}

func (tm *team) operator() *operator {
	via := reachtest.New(tm.t)
	via.Certs = tm.origin.Certs
	via.Machines[0].Host, via.Machines[0].Agent = tm.plane, agent.New(tm.plane, via.Binaries)
	return &operator{tm, via, map[string][]byte{}}
}

func (o *operator) plan() (*Log, Inputs) {
	o.t.Helper()
	l, err := Read(o.t.Context(), o.via)
	o.must(err)
	o.must(l.UpdateCache())
	in, err := NewInputs(o.via, o.via.Certs.KeyedDigest(node.Hash(fmt.Append(config.Write(o.via.Cluster), o.objects))), o.objects)
	o.must(err)
	return l, in
}

func (o *operator) apply() {
	o.t.Helper()
	l, in := o.plan()
	o.must(o.via.Dir.Update(func(s *statedir.State) { s.SetNodes(o.via.Cluster.Nodes) }))
	o.must(o.via.Dir.Update(func(s *statedir.State) { s.Applied = statedir.AppliedFrom(o.via.Cluster) }))
	o.must(l.Begin(o.t.Context(), "apply", in))
	o.must(l.End(o.t.Context(), true))
}

func (o *operator) reverts() string {
	o.t.Helper()
	l, in := o.plan()
	return strings.Join(l.DescribeReverts(in), "\n")
}

func addName(name string) func(*operator) {
	return func(o *operator) { o.via.Cluster.PKI.ExtraSANs = append(o.via.Cluster.PKI.ExtraSANs, name) }
}

func setObject(text string) func(*operator) {
	return func(o *operator) { o.objects["Secret shop/db"] = []byte(text) }
}

func setLifetime(days time.Duration) func(*operator) {
	return func(o *operator) { o.via.Cluster.PKI.Lifetime = days * 24 * time.Hour }
}

func setVersion(v string) func(*operator) { return func(o *operator) { o.via.Cluster.Kubernetes = v } }

func addNode(o *operator) {
	o.via.Cluster.Nodes = append(o.via.Cluster.Nodes, reachtest.NewNode("cp-2", config.ControlPlane, "10.0.0.12"))
}

func dropWorker(o *operator) { o.via.Cluster.Nodes = slices.Delete(o.via.Cluster.Nodes, 1, 2) }

// TestReverts: both operators have applied the first file, then Alice applies her edits. Bob and a new CI job plan theirs.
func TestReverts(t *testing.T) {
	type edits = []func(*operator)
	for name, c := range map[string]struct {
		alice, bob edits
		known, ci  string // what must be named with and without Bob's state directory; "" for no consent
	}{
		"an old checkout":                 {edits{setObject("a")}, nil, "Secret shop/db", "This file is an earlier one"},
		"an old checkout with an edit":    {edits{setObject("a")}, edits{addName("b")}, "Secret shop/db", "Secret shop/db"},
		"a node that was added":           {edits{addNode}, edits{addName("b")}, `node "cp-2"`, `node "cp-2"`},
		"a node that was removed":         {edits{dropWorker}, edits{addName("b")}, `node "w-1"`, `node "w-1"`},
		"another element of a list":       {edits{addName("a")}, edits{addName("b")}, `extra_sans["a"]`, `extra_sans["a"]`},
		"a setting's earlier value":       {edits{setLifetime(50)}, edits{addName("b")}, "pki.", "pki."},
		"a third value":                   {edits{setLifetime(50)}, edits{setLifetime(60)}, "pki.", ""},
		"the same file":                   {edits{addNode, setObject("a")}, edits{addNode, setObject("a")}, "", ""},
		"a newer file":                    {edits{addName("a")}, edits{addName("a"), addName("b"), dropWorker}, "", ""},
		"an upgrade after an upgrade":     {edits{setVersion("1.31.0")}, edits{setVersion("1.32.0")}, "", ""},
		"an upgrade that was rolled back": {edits{setVersion("1.29.4")}, edits{addName("b")}, "kubernetes", "kubernetes"},
	} {
		t.Run(name, func(t *testing.T) {
			tm := newTeam(t)
			alice, bob, ci := tm.operator(), tm.operator(), tm.operator()
			alice.apply()
			bob.apply()
			for _, edit := range c.alice {
				edit(alice)
			}
			alice.apply()
			for o, want := range map[*operator]string{bob: c.known, ci: c.ci} {
				for _, edit := range c.bob {
					edit(o)
				}
				for range 2 { // a plan is no consent
					if got := o.reverts(); !strings.Contains(got, want) || (got == "") != (want == "") {
						t.Errorf("with a state directory %t: %q, want %q", o == bob, got, want)
					}
				}
			}
		})
	}
}

func TestOwnWorkCanBeUndone(t *testing.T) {
	o := newTeam(t).operator()
	o.apply()
	setObject("a")(o)
	o.apply()
	clear(o.objects)
	if got := o.reverts(); got != "" {
		t.Error(got)
	}
}

// TestOwnKilledApplyCanBeUndone: it was killed after it had stored its entry, so the state directory does not know that.
func TestOwnKilledApplyCanBeUndone(t *testing.T) {
	o := newTeam(t).operator()
	o.apply()
	before := o.via.Dir.State().Local.Cursor
	setObject("a")(o)
	l, in := o.plan()
	o.must(l.Begin(t.Context(), "apply", in))
	o.must(o.via.Dir.Update(func(s *statedir.State) { s.Local.Cursor = before }))
	clear(o.objects)
	if got := o.reverts(); got != "" {
		t.Errorf("got %q, want no revert", got)
	}
}

// TestOwnRecoveryCanBeUndone: its apply has left the manifests alone, so the entries of others are still unseen.
func TestOwnRecoveryCanBeUndone(t *testing.T) {
	tm := newTeam(t)
	alice, bob := tm.operator(), tm.operator()
	alice.apply()
	nodes := slices.Clone(bob.via.Cluster.Nodes)
	dropWorker(bob)
	l, _ := bob.plan()
	in, err := NewInputs(bob.via, "", nil)
	tm.must(err)
	tm.must(l.Add(t.Context(), "apply", in))
	bob.via.Cluster.Nodes = nodes
	if got := bob.reverts(); strings.Contains(got, `node "w-1"`) {
		t.Errorf("got %q, want no revert of the node", got)
	}
	if l, _ := bob.plan(); len(l.OthersEntries()) != 1 {
		t.Errorf("got %v, want only the entry of the other operator", l.OthersEntries())
	}
}

// TestFirstRecord: the first record of a cluster that runs already, as after a takeover, protects its objects.
func TestFirstRecord(t *testing.T) {
	tm := newTeam(t)
	alice := tm.operator()
	alice.via.Machines[0].Facts = node.Facts{Cluster: alice.via.Certs.ClusterID(), Node: "cp-1"}
	setObject("a")(alice)
	alice.apply()
	if got := tm.operator().reverts(); !strings.Contains(got, "Secret shop/db") {
		t.Errorf("%q", got)
	}
}

// TestRestoreIsNoConsent: a command that leaves the manifests alone does not count as having seen them.
func TestRestoreIsNoConsent(t *testing.T) {
	tm := newTeam(t)
	alice, bob := tm.operator(), tm.operator()
	bob.apply()
	setObject("a")(alice)
	alice.apply()
	l, _ := bob.plan()
	in, err := NewInputs(bob.via, "", nil)
	tm.must(err)
	tm.must(l.Add(t.Context(), "restore", in))
	if got := bob.reverts(); !strings.Contains(got, "Secret shop/db") {
		t.Errorf("%q", got)
	}
}

func TestOldPasswordIsARevert(t *testing.T) {
	tm := newTeam(t)
	alice, bob := tm.operator(), tm.operator()
	for _, step := range []struct {
		o        *operator
		password string
	}{{bob, "old"}, {alice, "new"}} {
		file := filepath.Join(t.TempDir(), "password")
		tm.must(os.WriteFile(file, []byte(step.password), 0o600))
		step.o.via.Cluster.Registries = []config.Registry{{Host: "images.example.com", User: "ci", PasswordFile: file}}
		step.o.apply()
	}
	if got := bob.reverts(); !strings.Contains(got, "the password of registry images.example.com") {
		t.Errorf("%q", got)
	}
}

// TestStateDirectoryIsACache: another operator learns of nodes and of an unfinished upgrade, and keeps its own SSH settings.
func TestStateDirectoryIsACache(t *testing.T) {
	tm := newTeam(t)
	alice, bob := tm.operator(), tm.operator()
	bob.via.Cluster.SSH.User = "bob"
	addNode(alice)
	change := statedir.VersionChange{From: "1.29.4", To: "1.30.3", Begun: time.Now().UTC()}
	tm.must(alice.via.Dir.Update(func(s *statedir.State) { s.SetVersionChange(change) }))
	alice.apply()
	l, _ := bob.plan()
	undeclared, _ := bob.via.UndeclaredNodes()
	if len(undeclared) != 1 || undeclared[0].Name != "cp-2" || undeclared[0].SSH.User != "bob" {
		t.Errorf("%+v", undeclared)
	}
	if got := bob.via.Dir.State().VersionChange(); !got.Unfinished() || got.To != change.To {
		t.Errorf("%+v", got)
	}
	if since := l.UnseenEntries(); len(since) != 1 || !strings.Contains(since[0].String(), alice.via.Dir.Path()) {
		t.Errorf("%v", since)
	}
}

// A recovery was begun from a control plane that had missed the last apply. The others return with a higher serial number.
func TestRecoveryFromAnOlderRecordIsSeen(t *testing.T) {
	tm := newTeam(t)
	alice, bob := tm.operator(), tm.operator()
	alice.apply()
	behind := &controlPlane{RedirectHost: tm.plane.RedirectHost, record: tm.plane.record}
	alice.apply()
	bob.via.Machines[0].Host, bob.via.Machines[0].Agent = behind, agent.New(behind, bob.via.Binaries)
	tm.must(Decide(t.Context(), bob.via, func(s *statedir.State) { s.BeginRecovery(&statedir.Recovery{Survivor: "cp-2"}) }))

	survivor := alice.via.NewMachine(reachtest.NewNode("cp-2", config.ControlPlane, "10.0.0.12"))
	survivor.Host, survivor.Agent = behind, bob.via.Machines[0].Agent
	alice.via.Machines = append(alice.via.Machines, survivor)
	if l, _ := alice.plan(); l.Last().Serial != 2 || alice.via.Dir.State().Unfinished.Recovery == nil {
		t.Errorf("got serial %d and %+v, want serial 2 and the recovery", l.Last().Serial, alice.via.Dir.State().Unfinished)
	}
}

// TestCacheKeepsTheBMC: the proof of death needs the BMC of a node that has left the file.
func TestCacheKeepsTheBMC(t *testing.T) {
	tm := newTeam(t)
	alice, bob := tm.operator(), tm.operator()
	password := filepath.Join(t.TempDir(), "password")
	tm.must(os.WriteFile(password, []byte("secret"), 0o600))
	bob.via.Cluster.Nodes[1].BMC = &config.BMC{Address: "10.0.1.21", PasswordFile: password}
	bob.apply()
	alice.apply()
	dropWorker(bob)
	bob.plan()
	if gone, _ := bob.via.UndeclaredNodes(); len(gone) != 1 || gone[0].BMC == nil {
		t.Errorf("%+v", gone)
	}
}

func TestChangeBetweenPlanAndLock(t *testing.T) {
	tm := newTeam(t)
	alice, bob := tm.operator(), tm.operator()
	alice.apply()
	l, _ := bob.plan()
	tm.must(l.GuardUnchanged(t.Context()))
	tm.must(Amend(t.Context(), alice.via, nil, "etcd recover", Amendment{}))
	if err := l.GuardUnchanged(t.Context()); !errors.Is(err, ErrChanged) || !strings.Contains(err.Error(), "etcd recover") || !strings.Contains(err.Error(), "serial 2") {
		t.Error(err)
	}
}

func TestRecordIsAuthenticatedAndHoldsNoSecret(t *testing.T) {
	tm := newTeam(t)
	o, said := tm.operator(), new(reachtest.Log)
	setObject("hunter2")(o)
	o.apply()
	if plain := sha256.Sum256([]byte("hunter2")); bytes.Contains(tm.plane.record, []byte("hunter2")) || bytes.Contains(tm.plane.record, fmt.Appendf(nil, "%x", plain[:6])) {
		t.Errorf("the record gives the Secret away: %s", tm.plane.record)
	}
	tm.plane.record, o.via.Sink = bytes.Replace(tm.plane.record, []byte("10.0.0.21"), []byte("10.0.0.66"), 1), said
	if l, _ := o.plan(); l.HasState() || len(said.Events) != 1 || !strings.Contains(said.Events[0].Message, "not written with the keys") {
		t.Errorf("a forged record is read: %v", said.Events)
	}
}

func TestOlderReleaseAndBundle(t *testing.T) {
	l := &Log{last: &Record{
		Entry: Entry{Serial: 3, Command: "etcd remove", Slipway: "v2.0.0", Kubernetes: "1.30.3"},
		History: []Entry{
			{Serial: 1, Slipway: "v1.9.0", Bundles: map[string]string{"amd64": "old"}},
			{Serial: 2, Slipway: "v1.10.0", Bundles: map[string]string{"amd64": "new"}},
		},
		Versions: map[string]string{"etcd": "3.6.16"},
	}}
	for this, refused := range map[string]bool{"v1.9.0": true, "v1.9.1-0.20261220101500-e4ae77a8a1b2": true, "v1.10.0": false, "v1.11.0": false, "unknown": false} {
		if err := l.GuardRelease(this); (err != nil) != refused {
			t.Errorf("%s: %v", this, err)
		}
	}
	for _, c := range []struct{ digest, etcd, want string }{
		{"new", "3.6.16", ""}, {"next", "3.6.17", ""}, {"old", "3.6.16", "serial 1"}, {"other", "3.6.9", "etcd from 3.6.16 to 3.6.9"},
	} {
		got := l.DescribeOlderBundle(bundle.Manifest{Arch: "amd64", Digest: c.digest, Kubernetes: "1.30.3", Versions: map[string]string{"etcd": c.etcd}})
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestOtherFormatsAreRefused(t *testing.T) {
	for _, other := range []int{recordFormat - 1, recordFormat + 1} {
		tm := newTeam(t)
		record := fmt.Appendf(nil, `{"format":%d,"history":"of another type"}`, other)
		text, err := json.Marshal(envelope{record, tm.origin.Certs.MAC(macPurpose, record)})
		tm.must(err)
		tm.plane.record = text
		if _, err := Read(t.Context(), tm.operator().via); err == nil || !strings.Contains(err.Error(), fmt.Sprint("has format ", other)) {
			t.Errorf("format %d: %v", other, err)
		}
	}
}
