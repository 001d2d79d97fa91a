package clustertest

import (
	"errors"
	"flag"
	"fmt"
	"hash/fnv"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/base/remedy/remedytest"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// The search for dead ends strikes each operation, at each step of its plan, with each disaster. An operator then
// follows the remedies. See docs/design/testing.md#the-search-for-dead-ends.

var disasterSample = flag.Int("disasters", 1, "how many cases the search for dead ends tries for each operation; -1 for all")

// undertaking is an operation, and the cluster in which it begins.
type undertaking struct {
	name     string
	nodes    string          // of the cluster before; "" if there is none
	prepare  func(*operator) // may be nil
	on       string          // the machine on which it runs, in a cluster that was made by hand
	line     string          // the arguments of slipway; "" for no operation
	sample   int             // the whole search tries only every so many cases, and the default one none; 0 for all
	stumbles bool            // it may fail without a disaster, with a remedy
}

func undertakings() []undertaking {
	const one, three, five = "cp-1 w-1", "cp-1 cp-2 cp-3 w-1", "cp-1 cp-2 cp-3 cp-4 cp-5 w-1"
	upgrade := func(o *operator) { _, o.Kubernetes = Versions() }
	declare := func(nodes string) func(*operator) { return func(o *operator) { o.Nodes = strings.Fields(nodes) } }
	stage := func(o *operator) { _, o.Kubernetes = Versions(); o.held = "w-1" }
	staged := func(o *operator) { stage(o); o.succeed("apply") }
	loseQuorum := func(o *operator) {
		o.kill("cp-2")
		o.kill("cp-3")
	}
	return []undertaking{
		{name: "nothing", nodes: three},
		{name: "creation", prepare: declare(three), line: "apply"},
		{name: "upgrade", nodes: three, prepare: upgrade, line: "apply"},
		{name: "rollback", nodes: three, prepare: func(o *operator) { upgrade(o); o.succeed("apply") }, line: "rollback"},
		{name: "new etcd", prepare: getNewerEtcd, nodes: three, line: "apply", sample: 2},
		{name: "old etcd", prepare: getOlderEtcd, nodes: three, line: "apply", sample: 2},
		{name: "first stage", nodes: three + " w-2", prepare: stage, line: "apply", sample: 2},
		{name: "between stages", nodes: three + " w-2", prepare: staged, sample: 1},
		{name: "last stage", nodes: three + " w-2", prepare: func(o *operator) { staged(o); o.held = "" }, line: "apply", sample: 2},
		{name: "rollback of a stage", nodes: three + " w-2", prepare: staged, line: "rollback", sample: 4},
		{name: "setting", nodes: three, prepare: func(o *operator) { o.extra = "kubelet { max_pods = 50 }" }, line: "apply"},
		{name: "growth", nodes: one, prepare: declare(three + " w-2"), line: "apply"},
		{name: "replacement", nodes: three, prepare: declare("cp-1 cp-2 cp-4 w-1"), line: "apply"},
		{name: "removal", nodes: three + " w-2", prepare: declare(three), line: "apply"},
		{name: "move", nodes: three, prepare: moveControlPlane, line: "apply", sample: 2},
		{name: "move of the control planes", nodes: three, prepare: moveControlPlanes, line: "apply", sample: 2},
		{name: "move of everything", nodes: three, prepare: moveEverything, line: "apply", sample: 2},
		{name: "nothing after a move", nodes: three, prepare: applied(moveEverything), sample: 1},
		{name: "takeover", nodes: three, prepare: beginTakeover, line: "apply"},
		{name: "destruction", nodes: three, line: "destroy"},
		{name: "rotation", nodes: three, line: "certs rotate"},
		{name: "end of a rotation", nodes: three, prepare: func(o *operator) { o.succeed("certs rotate") }, line: "certs rotate --finish"},
		{name: "extension", nodes: three, line: "certs extend"},
		{name: "restore", nodes: three, line: "backup restore BACKUP"},
		{name: "restore of a stopped cluster", nodes: three, prepare: backUpStopped, line: "backup restore BACKUP", sample: 10},
		{name: "restore in an upgrade", nodes: three, prepare: beginUpgrade, line: "backup restore BACKUP", sample: 10},
		{name: "restore after a move", nodes: three, prepare: applied(moveControlPlanes), line: "backup restore BACKUP", sample: 4},
		{name: "restore after a move of everything", nodes: three, prepare: applied(moveEverything), line: "backup restore BACKUP", sample: 4},
		{name: "restore after a removal", nodes: three + " w-2", prepare: applied(declare(three)), line: "backup restore BACKUP", sample: 10},
		{name: "restore of a dead webhook", nodes: three, prepare: backUpDeadWebhook, line: "backup restore BACKUP", sample: 4, stumbles: true},
		{name: "recovery", nodes: three, prepare: loseQuorum, line: "etcd recover --gone cp-2,cp-3"},
		{name: "maintenance", nodes: three, line: "maintain --run patch --reboot always"},
		{name: "stop", nodes: three, line: "stop"},
		{name: "start", nodes: three, prepare: stopAndPowerOn, line: "start"},

		{name: "nothing on one", nodes: one},
		{name: "upgrade of one", nodes: one, prepare: upgrade, line: "apply", sample: 2},
		{name: "restore of one", nodes: one, line: "backup restore BACKUP", sample: 2},
		{name: "nothing on five", nodes: five},
		{name: "upgrade of five", nodes: five, prepare: upgrade, line: "apply", sample: 8},

		{name: "nothing by hand", nodes: three, on: "cp-1"},
		{name: "join of a worker", nodes: three, on: "w-2", line: "join", sample: 2},
		{name: "join of a control plane", nodes: "cp-1 cp-2 w-1", on: "cp-3", line: "join"},
		{name: "reset", nodes: three, on: "cp-3", line: "reset"},
		{name: "upgrade apply", nodes: three, prepare: upgraded(0), on: "cp-1", line: "upgrade apply NEW"},
		{name: "upgrade node", nodes: three, prepare: upgraded(1), on: "cp-2", line: "upgrade node", sample: 2},
		{name: "upgrade of a worker", nodes: three, prepare: upgraded(3), on: "w-1", line: "upgrade node", sample: 2},
		{name: "upgrade finish", nodes: three, prepare: upgraded(4), on: "cp-1", line: "upgrade finish"},
		{name: "restore by hand", nodes: three, prepare: loseQuorum, on: "cp-1", line: "backup restore BACKUP --gone cp-2,cp-3"},
		{name: "recovery by hand", nodes: three, prepare: loseQuorum, on: "cp-1", line: "etcd recover --gone cp-2,cp-3"},
	}
}

// hardCases has, by undertaking, the case that the default search tries in place of a random one.
var hardCases = map[string]string{
	"upgrade":                 "before,cp-1 dies,cp-2 is cut off,doctor",
	"replacement":             "before,cp-1 dies,cp-2 drops SSH,doctor",
	"recovery":                "stop #1,killed,cp-1 has a new host key",
	"join of a control plane": "before,cp-1 is damaged,cp-2 is damaged",
	"reset":                   "leave #1,killed,cp-2 dies,doctor",
	"restore by hand":         "data #1,killed,cp-1 is damaged,doctor",
	"recovery by hand":        "journal #1,killed,cp-1 is damaged,doctor",
	"destruction":             "before,cp-1 dies,cp-2 is full,doctor",
	"move of everything":      "move #1,killed,cp-2 dies,cp-3 dies,the state is lost,doctor",
}

func getNewerEtcd(o *operator) { putEtcd(o.t, o.w, o.Kubernetes, newerEtcd) }

func getOlderEtcd(o *operator) {
	applied(getNewerEtcd)(o)
	putEtcd(o.t, o.w, o.Kubernetes, olderEtcd)
}

func stopAndPowerOn(o *operator) {
	o.succeed("stop")
	powerOn(o.t, o.w, o.file().nodes)
	time.Sleep(time.Minute)
}

func backUpStopped(o *operator) {
	stopAndPowerOn(o)
	must(o.t, os.Remove(archivePath(o.w)))
	succeed(o.t, o.w, o.file().backup(o.t, o.w))
}

func backUpDeadWebhook(o *operator) {
	o.w.AddDeadWebhook()
	must(o.t, os.Remove(archivePath(o.w)))
	succeed(o.t, o.w, o.file().backup(o.t, o.w))
	o.w.DeleteDeadWebhook()
}

// applied returns a preparation that makes a change, and applies it. The backup is from before that.
func applied(change func(*operator)) func(*operator) {
	return func(o *operator) {
		change(o)
		o.succeed("apply")
	}
}

func moveControlPlanes(o *operator) {
	o.addresses = map[string]string{"cp-1": "10.0.0.31", "cp-2": "10.0.0.32", "cp-3": "10.0.0.33"}
	o.file().move(o.w)
}

func moveEverything(o *operator) {
	o.addresses = map[string]string{"cp-1": "10.0.1.11", "cp-2": "10.0.1.12", "cp-3": "10.0.1.13", "w-1": "10.0.1.21"}
	o.endpoint = "10.0.1.100:6443"
	o.file().move(o.w)
}

func moveControlPlane(o *operator) {
	o.addresses = map[string]string{"cp-2": "10.0.0.32"}
	o.file().move(o.w)
}

// beginTakeover makes the cluster one of kubeadm, whose takeover has claimed the control planes and done nothing else.
func beginTakeover(o *operator) {
	deleteRecord(o.t, o.w, "cp-1", "cp-2", "cp-3")
	for _, name := range o.Nodes {
		o.w.edit(name, func(m *machine) {
			m.fromKubeadm, m.last = true, nil
			delete(m.resources, node.KindFile.ID(pki.KeyringPath))
			delete(m.resources, node.KindFile.ID(pki.EncryptionPath))
			for name := range m.programs {
				if r := m.resources[node.StaticPodID(name)]; r.File != nil {
					m.writeFile(r.File.Path, append([]byte("# kubeadm\n"), r.File.Content...))
				}
			}
			m.stale[node.KubeletUnitID] = true
			inv, err := inventory.Read(m.Machine)
			must(o.t, err)
			kept := m.Path(node.KubeadmBackupDir(inv.Cluster), layout.PKI)
			must(o.t, errors.Join(os.MkdirAll(kept, 0o700), os.WriteFile(kept+"/ca.crt", m.file(layout.PKI+"/ca.crt"), 0o600)))
		})
	}
	must(o.t, os.Remove(o.w.named("w-1").Path(node.InventoryFile)))
	dir, err := statedir.Open(filepath.Join(o.w.Dir, "state"))
	must(o.t, err)
	must(o.t, errors.Join(dir.Update(func(s *statedir.State) {
		s.Local.Cursor, s.Unfinished.Takeover = statedir.Cursor{}, true
	}), dir.Close()))
}

// beginUpgrade leaves an upgrade unfinished, and the file as it was before.
func beginUpgrade(o *operator) {
	older, newer := Versions()
	o.Kubernetes = newer
	o.runWith([]string{"apply"}, Fault{Step: "cp-2 converge #2", Mode: KillAfter})
	o.Kubernetes = older
	time.Sleep(2 * time.Minute)
}

func (o *operator) arguments(line string) []string {
	return strings.Fields(o.Placeholders.Replace(line))
}

func (o *operator) succeed(line string) {
	p, _ := o.runWith(o.arguments(line), Fault{})
	must(o.t, p.Err)
}

func (o *operator) kill(name string) {
	o.w.Kill(name)
	o.Dead = append(slices.Clone(o.Dead), name)
}

// disaster is something that happens to a machine, to the state directory, or to a webhook.
type disaster struct {
	kind string
	node string
}

const (
	dies       = "dies"
	isDamaged  = "is damaged"
	isWiped    = "loses its data"
	dropsSSH   = "drops SSH"
	refusesSSH = "refuses SSH"
	isCutOff   = "is cut off"
	isLost     = "is lost"
	isFull     = "is full"
	isReadOnly = "is read-only"
	hangs      = "hangs"
	hasNewKey  = "has a new host key"
	hasNoPods  = "has no pods"
)

// What a disaster can strike besides a machine.
const (
	theState = "the state"
	aWebhook = "a webhook"
)

func (d disaster) strike(o *operator) {
	switch d.kind {
	case dies:
		o.kill(d.node)
	case isDamaged:
		o.w.DamageData(d.node)
	case isWiped:
		o.w.DeleteData(d.node)
		o.LostDisks = append(slices.Clone(o.LostDisks), d.node)
	case dropsSSH:
		o.w.Restrict(d.node, SSHDropped)
	case refusesSSH:
		o.w.Restrict(d.node, LoginRefused)
	case isCutOff:
		o.w.CutOff(d.node, true)
	case isFull:
		o.setDisk(d.node, DiskFull)
	case isReadOnly:
		o.setDisk(d.node, DiskReadOnly)
	case hangs:
		o.w.Hang(d.node, true)
	case hasNewKey:
		o.w.Restrict(d.node, HostKeyChanged)
	case hasNoPods:
		o.w.AddDeadWebhook()
	case isLost: // its snapshots stay where the invariants look for them
		must(o.t, os.Rename(filepath.Join(o.w.Dir, "state"), filepath.Join(o.w.Dir, "lost")))
	}
}

func (o *operator) setDisk(of string, fault DiskFault) {
	if of == theState {
		o.w.SetOperatorDisk(filepath.Join(o.w.Dir, "state"), fault)
	} else {
		o.w.SetDisk(of, fault)
	}
}

// misfortune is one case of the search.
type misfortune struct {
	planStep  int    // at whose beginning the disasters strike; 0 for before the operation
	stepName  string // of that step, with its number among those of that name: "workers #2"
	killAfter string // a request of that step after which the command is killed, and only then they strike; may be ""
	disasters []disaster
	spare     bool
	asksFirst bool // after a kill, the operator runs doctor, and not the same command
}

func (c misfortune) String() string {
	parts := []string{c.stepName}
	if c.killAfter != "" {
		parts = append(parts, "killed")
	}
	for _, d := range c.disasters {
		parts = append(parts, d.node+" "+d.kind)
	}
	if c.spare {
		parts = append(parts, "spare")
	}
	if c.asksFirst {
		parts = append(parts, "doctor")
	}
	return strings.Join(parts, ",")
}

func (c misfortune) has(kind string) bool {
	return slices.ContainsFunc(c.disasters, func(d disaster) bool { return d.kind == kind })
}

func (c misfortune) strikesOperatorDisk() bool {
	return slices.ContainsFunc(c.disasters, func(d disaster) bool { return d.node == theState && d.kind != isLost })
}

// needsOperator reports whether c is about SSH or the operator's computer.
func (c misfortune) needsOperator() bool {
	return slices.ContainsFunc(c.disasters, func(d disaster) bool {
		return d.node == theState || slices.Contains([]string{dropsSSH, refusesSSH, hangs, hasNewKey}, d.kind)
	})
}

// inTurn returns one of choices for each step of a plan, and all of them for the time before it.
func inTurn(step int, choices ...[]disaster) [][]disaster {
	if step == 0 {
		return choices
	}
	return [][]disaster{choices[step%len(choices)]}
}

// disastersAt lists what can happen at the step with that number. Each kind strikes the control plane that the step is
// about, and death also the next one. Similar disasters, and those that come together, take turns.
func disastersAt(step int, planes, about []string) (all [][]disaster) {
	at := step % len(planes)
	if len(about) == 1 && slices.Contains(planes, about[0]) {
		at = slices.Index(planes, about[0])
	}
	this, next, state := planes[at], planes[(at+1)%len(planes)], disaster{isLost, theState}
	ssh := []string{dropsSSH, refusesSSH}[step%2]
	all = [][]disaster{{{dies, this}}, {{dies, "w-1"}}, {{isDamaged, this}}, {{ssh, this}}, {{ssh, "w-1"}}, {state}}
	all = slices.Concat(all,
		[][]disaster{{{hangs, this}}},
		inTurn(step, []disaster{{isFull, this}}, []disaster{{isReadOnly, this}}),
		inTurn(step, []disaster{{hasNewKey, this}}, []disaster{{hasNoPods, aWebhook}}),
		inTurn(step, []disaster{{isFull, theState}}, []disaster{{isReadOnly, theState}}),
		inTurn(step, []disaster{{isFull, "w-1"}}, []disaster{{hangs, "w-1"}}, []disaster{{isReadOnly, "w-1"}}, []disaster{{hasNewKey, "w-1"}}),
	)
	if len(planes) == 1 {
		return all
	}
	pairs := [][]disaster{
		{{dies, this}, {isDamaged, next}}, {{dies, this}, state}, {{dies, this}, {isCutOff, next}}, {{dies, this}, {dies, "w-1"}},
		{{dies, this}, {ssh, next}}, {{isDamaged, this}, {isDamaged, next}}, {{isDamaged, this}, state}, {{dies, this}, {dies, next}, state},
		{{isCutOff, this}, {isDamaged, next}},
	}
	all = append(all, []disaster{{dies, next}}, []disaster{{dies, this}, {dies, next}}, []disaster{{isCutOff, this}})
	third := planes[(at+2)%len(planes)]
	return slices.Concat(all, inTurn(step, pairs...), inTurn(step,
		[]disaster{{hasNewKey, this}, {hasNewKey, next}, {isCutOff, third}},
		[]disaster{{dies, this}, {dies, next}, {isFull, theState}},
		[]disaster{{hasNoPods, aWebhook}, {dies, this}},
		[]disaster{{dies, this}, {hangs, next}},
		[]disaster{{dies, this}, {isFull, next}},
	))
}

// misfortunes lists the cases for the run p, which had no fault. planes are the control planes that live.
func misfortunes(p *Process, planes []string) (all []misfortune) {
	add := func(c misfortune, about []string) {
		for _, c.disasters = range disastersAt(c.planStep, planes, about) {
			if c.has(isLost) && c.planStep > 0 && c.killAfter == "" { // the command has ended with its computer
				continue
			}
			c.asksFirst = (c.killAfter != "" || c.planStep == 0) && len(all)%2 == 0
			if c.spare = false; len(planes) > countDeaths(c.disasters) { // otherwise no machine could be a control plane
				all = append(all, c)
			}
			if c.spare = true; c.has(dies) {
				all = append(all, c)
			}
		}
	}
	add(misfortune{stepName: "before"}, nil)
	seen := map[string]int{}
	for i, e := range p.PlanSteps {
		seen[e.Subject]++
		c := misfortune{planStep: i + 1, stepName: fmt.Sprintf("%s #%d", e.Subject, seen[e.Subject])}
		add(c, e.Nodes)
		// A step that fans out makes its requests in any order. The first by name is the same in each run.
		for _, s := range p.Steps {
			if s.PlanStep == c.planStep && !s.Lock && (c.killAfter == "" || s.Name < c.killAfter) {
				c.killAfter = s.Name
			}
		}
		if c.killAfter != "" {
			add(c, e.Nodes)
		}
	}
	return all
}

func countDeaths(disasters []disaster) (controlPlanes int) {
	for _, d := range disasters {
		if d.kind == dies && strings.HasPrefix(d.node, "cp-") {
			controlPlanes++
		}
	}
	return controlPlanes
}

// sampled returns n of all, or all if n is negative. It picks the same ones each time.
func sampled(all []misfortune, n int) []misfortune {
	if n < 0 || n >= len(all) {
		return all
	}
	hash := func(c misfortune) int {
		h := fnv.New32a()
		fmt.Fprint(h, c, len(all))
		return int(h.Sum32())
	}
	return slices.SortedFunc(slices.Values(all), func(a, b misfortune) int { return hash(a) - hash(b) })[:n]
}

func TestNoDeadEnd(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	ways := map[string]int{} // how many cases have needed how many changing commands
	t.Cleanup(func() {
		for _, way := range slices.Sorted(maps.Keys(ways)) {
			t.Logf("%s: %d cases", way, ways[way])
		}
	})
	for _, u := range undertakings() {
		if u.sample > 0 && *disasterSample == 1 {
			continue
		}
		t.Run(u.name, func(t *testing.T) {
			t.Parallel()
			u.search(t, func(c misfortune, changes int) {
				mu.Lock()
				defer mu.Unlock()
				ways[fmt.Sprintf("%d commands have changed something", changes)]++
			})
		})
	}
}

// search runs a subtest for each case, and reports how many commands have changed something on its way back.
func (u undertaking) search(t *testing.T, report func(misfortune, int)) {
	initResolver()
	w := newWorld(t)
	var reset func(*testing.T)
	var prepared operator
	var all []misfortune
	w.bubble(t, func(t *testing.T) {
		prepared = u.begin(t, w)
		reset = w.checkpoint()
		o, p := prepared, new(Process)
		if u.line != "" {
			p, _ = o.runWith(o.arguments(u.line), Fault{})
			if p.Err != nil && !u.stumbles {
				t.Fatal("without a disaster: ", p.Err)
			}
		}
		isOut := func(name string) bool {
			return !strings.HasPrefix(name, "cp-") || slices.Contains(o.Dead, name) || slices.Contains(o.Cleaned, name)
		}
		all = misfortunes(p, slices.DeleteFunc(slices.Clone(prepared.Nodes), isOut))
		if u.nodes == "" { // without a state, a new cluster cannot be told from a lost one; and it needs an odd number
			all = slices.DeleteFunc(all, func(c misfortune) bool {
				return c.planStep == 0 || c.has(dies) && c.has(isLost) || countDeaths(c.disasters) == 1 && !c.spare || countDeaths(c.disasters) == 2 && c.spare
			})
		}
		if u.line == "destroy" { // it renames the state directory, which a mount point forbids
			all = slices.DeleteFunc(all, misfortune.strikesOperatorDisk)
		}
		if u.on != "" { // there is no SSH and no operator's computer, and a spare joins like any machine
			all = slices.DeleteFunc(all, func(c misfortune) bool { return c.needsOperator() || c.spare })
		}
	})
	if hard, has := hardCases[u.name]; has && *disasterSample == 1 {
		if all = slices.DeleteFunc(all, func(c misfortune) bool { return c.String() != hard }); len(all) == 0 {
			t.Fatalf("there is no case %q", hard)
		}
	} else {
		all = sampled(all, len(all)/max(u.sample, 1))
	}
	t.Logf("%d cases", len(all))
	all = sampled(all, *disasterSample)
	if u.stumbles {
		all = append(all, misfortune{stepName: "no disaster"})
	}
	for _, c := range all {
		t.Run(c.String(), func(t *testing.T) {
			if c.strikesOperatorDisk() {
				needtest.Root(t, "mount a tmpfs")
			}
			w.bubble(t, func(t *testing.T) {
				reset(t)
				o := prepared
				o.t, o.Cluster = t, &o
				defer func() {
					for _, command := range o.Refused {
						t.Error("REFUSED:", command)
					}
					t.Log("the way back:\n" + strings.Join(o.Story, "\n"))
				}()
				report(c, u.survive(&o, c))
			})
		})
	}
}

// begin makes a cluster with a backup and a later write, and returns its operator, who is about to begin u.
func (u undertaking) begin(t *testing.T, w *World) operator {
	o := operator{t: t, w: w}
	older, newer := Versions()
	o.Kubernetes, o.Nodes = older, strings.Fields(u.nodes)
	backUp := o.file().backup
	if u.nodes == "" {
		o.Placeholders = strings.NewReplacer()
		u.prepare(&o)
		return o
	}
	if u.on == "" {
		o.file().create(t, w)
	} else {
		createByHand(t, w, o.Kubernetes, u.nodes)
		backUp = func(t *testing.T, w *World) Command { return onNode("cp-1", "backup", "", backUpWithKeys(t, w)) }
	}
	ca, err := pki.FromCACertificate(w.named("cp-1").file(layout.PKI + "/ca.crt"))
	must(t, err)
	o.Placeholders = strings.NewReplacer("BACKUP", archivePath(w), "FILE", identityPath(w), "HASH", ca.CAHash(), "NEW", newer)
	succeed(t, w, backUp(t, w))
	w.Write("new")
	if u.prepare != nil {
		u.prepare(&o)
	}
	o.At = u.on
	return o
}

// survive runs one case. It returns how many commands have changed something until doctor was content.
func (u undertaking) survive(o *operator, c misfortune) (changes int) {
	if c.spare {
		o.Spares = slices.DeleteFunc([]string{"cp-6", "w-2"}, func(name string) bool { return strings.Contains(u.nodes+o.file().nodes, name) })
	}
	var mustKeep []string
	strike := func() {
		for _, d := range c.disasters {
			d.strike(o)
		}
		o.w.writeIfServing(lateWrite)
		mustKeep = o.w.intactWrites(o.Dead)
	}
	args := o.arguments(u.line)
	var problems []remedytest.Problem
	switch {
	case c.planStep == 0:
		strike()
	case c.killAfter != "":
		_, problems = o.runWith(args, Fault{Step: c.killAfter, Mode: KillAfter})
		o.Note(args, problems)
		strike()
	default:
		_, problems = o.runWith(args, Fault{PlanStep: c.planStep, Meanwhile: strike})
		o.Note(args, problems)
	}
	o.changes = 0
	if hasDied := slices.Contains(o.Dead, o.At); c.planStep == 0 || c.killAfter != "" || hasDied {
		if c.asksFirst && u.line != "destroy" || u.line == "" || hasDied {
			args = []string{"doctor"}
		}
		problems = o.Operator.Run(args...)
	}
	if u.line == "destroy" {
		if err := o.Reach(u.line, args, problems); err != nil {
			o.t.Fatal("DEAD END:", err)
		}
		o.w.CheckClean()
		return o.changes
	}
	if err := o.Reach("doctor", args, problems); err != nil {
		o.t.Fatal("DEAD END:", err)
	}
	o.w.checkWorks(o.Dead)
	changes = o.changes

	if u.on != "" {
		o.grow()
	} else { // nothing is stuck: an apply does what is left, and the cluster is as declared
		if err := o.Reach("apply", []string{"doctor"}, nil); err != nil {
			o.t.Fatal("DEAD END:", err)
		}
		o.w.CheckStaged(o.Kubernetes, strings.Fields(o.held), o.Nodes...)
	}
	if strings.HasPrefix(u.line, "backup restore") {
		mustKeep = nil
	}
	if u.nodes != "" {
		mustKeep = append(mustKeep, "old")
	}
	for _, name := range mustKeep {
		if !o.w.Has(name) {
			o.t.Errorf("DEAD END: the write %q is lost", name)
		}
	}
	return changes
}

// writeIfServing is [World.Write] if etcd has a quorum.
func (w *World) writeIfServing(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.settle(); w.live() != nil {
		w.live().put(userData+name, object{})
		w.replicate()
	}
}

// intactWrites returns the user's writes that a living, undamaged member has.
func (w *World) intactWrites(dead []string) (names []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.machines {
		if m.data.member != 0 && !m.data.damaged && !slices.Contains(dead, m.name) {
			for _, o := range list(m.data.store, "configmaps", "default", "")["items"].([]object) {
				names = append(names, text(o, "metadata", "name"))
			}
		}
	}
	return names
}

// checkWorks fails the test unless all members of etcd run, and no dead machine has a Node.
func (w *World) checkWorks(dead []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.settle()
	c := w.live()
	if c == nil {
		w.violate("doctor is content, and etcd has no quorum")
		return
	}
	if e := c.find(func(e member) bool { return !e.learner && !w.runs(c, e) }); e != nil {
		w.violate("doctor is content, and the member %s does not run", e.name)
	}
	for _, name := range dead {
		if c.store.objects[nodeKey(w.named(name))] != nil {
			w.violate("doctor is content, and the dead %s has a Node", name)
		}
	}
}
