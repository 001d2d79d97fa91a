package clustertest

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/pki"
)

// violate fails the test, once for each message.
func (w *World) violate(format string, args ...any) {
	message := "VIOLATION: " + fmt.Sprintf(format, args...)
	if !slices.ContainsFunc(w.log, func(line string) bool { return strings.HasSuffix(line, message) }) {
		w.logf("%s", message)
		w.t.Error(message)
	}
}

func (w *World) assert(err error) {
	if err != nil {
		w.violate("%v", err)
	}
}

// unknown fails the test for a request that the simulation has yet to learn.
func (w *World) unknown(request any) error {
	err := fmt.Errorf("the simulation does not know the request %q", request)
	w.assert(err)
	return err
}

// checkClusters holds at every moment: one cluster serves at most, it has the user's data, and revisions never go back.
func (w *World) checkClusters() {
	live := 0
	for token, c := range w.clusters {
		if c.leader == 0 {
			continue
		}
		if live++; live > 1 {
			w.violate("two clusters have a quorum")
		}
		if token != w.serving && w.guarded {
			if c.store.revision <= w.clusters[w.serving].store.revision {
				w.violate("a cluster begins at revision %d, and clients have seen %d", c.store.revision, w.clusters[w.serving].store.revision)
			}
			if len(list(c.store, "configmaps", "default", "")["items"].([]object)) == 0 {
				w.violate("an empty cluster serves")
			}
		}
		w.serving = token
	}
}

// checkStep notes how the world is before a step. The function that it returns judges the step after it has had its effect.
func (w *World) checkStep(p *Process, s Step) (after func()) {
	onlySaves := strings.HasPrefix(s.Name, snapshotStep) || strings.Contains(s.Name, " backup-now ")
	if !w.guarded || s.Lock || onlySaves {
		return func() {}
	}
	locked, live := w.holdsLock(p) || p.command.Unlocked, w.live()
	before, healthy := w.clone(), map[string]bool{}
	var down []string
	for _, m := range w.machines {
		healthy[m.name] = w.healthy(m)
		left := !m.has("kubelet") || m.isControlPlane() && w.clusters[w.serving].find(m.isPeer) == nil
		if m.disturbed = m.disturbed && !healthy[m.name] && !left; m.disturbed && !w.isLeaving(p, m) && !w.isJoining(m) {
			down = append(down, m.name)
		}
	}
	return func() {
		if !locked && (p.here == nil || w.concernsOthers(s, before, healthy)) {
			w.violate("%s without the lock", s.Name)
		}
		if n := len(w.writers); n == 0 || w.writers[n-1] != p {
			if slices.Contains(w.writers, p) {
				w.violate("%s after another process has changed the cluster", s.Name)
			}
			w.writers = append(w.writers, p)
		}
		for i, m := range w.machines {
			was := before.machines[i]
			if was.data.member != 0 && m.data.member != was.data.member && len(m.aside) == len(was.aside) && !p.command.Purges {
				w.violate("%s deletes etcd's data", s.Name)
			}
			if p.command.Outage {
				continue
			}
			if healthy[m.name] && !w.healthy(m) && len(down) > 0 && !p.announcesOutage() && !p.refreshesKubelets() {
				w.violate("%s takes %s down before %s is back", s.Name, m.name, down[0])
			}
			m.disturbed = m.disturbed || !w.healthy(m) && (healthy[m.name] || !was.has("kubelet") && m.has("kubelet"))
			w.checkVersions(p, s, was, m)
		}
		stops := strings.HasSuffix(p.command.Name, "stop") || strings.HasSuffix(p.command.Name, "start")
		if cordoned := w.cordoned(); len(cordoned) > 1 && !stops {
			w.violate("%s are cordoned at the same time", strings.Join(cordoned, " and "))
		}
		if live != nil && w.live() == nil && !p.command.Outage && len(live.members) > 1 && !p.announcesOutage() {
			w.violate("%s costs etcd its quorum", s.Name)
		}
	}
}

// announcesOutage reports whether the plan of p has said that etcd pauses.
func (p *Process) announcesOutage() bool { return p.hasWarned("the API stops whenever") }

// refreshesKubelets reports whether p restarts kubelets after a restore. That ends no pod, and new nodes may become ready only then.
func (p *Process) refreshesKubelets() bool {
	return len(p.PlanSteps) > 0 && p.PlanSteps[len(p.PlanSteps)-1].Subject == "kubelets"
}

func (p *Process) hasWarned(part string) bool {
	return slices.ContainsFunc(p.Warnings, func(text string) bool { return strings.Contains(text, part) })
}

// concernsOthers reports whether a step on a node needs the lock: it changes etcd's members or the declaration, or takes
// down a control plane that is not the only one. before and wasHealthy describe the world before the step.
func (w *World) concernsOthers(s Step, before state, wasHealthy map[string]bool) bool {
	if strings.HasPrefix(s.Name, "etcd Member") {
		return true
	}
	if len(before.clusters[before.serving].members) == 1 {
		return false
	}
	isDown := func(m *machine) bool { return m.isControlPlane() && wasHealthy[m.name] && !w.healthy(m) }
	return strings.Contains(s.Name, declarationKey) || slices.ContainsFunc(w.machines, isDown)
}

// isLeaving reports whether m has left the file of p, and its API server is stopped. That server will not come back, so
// no change needs to wait for it. Its member must still vote.
func (w *World) isLeaving(p *Process, m *machine) bool {
	declared := slices.ContainsFunc(p.command.Cluster.Nodes, func(n config.Node) bool { return n.Name == m.name })
	if p.here != nil {
		declared = m != p.here
	}
	return !declared && !m.has("kube-apiserver") && w.votes(m)
}

// isJoining reports whether m is a new control plane that nothing relies on: it is a learner, or its member votes and its
// other programs have yet to start.
func (w *World) isJoining(m *machine) bool {
	e := w.clusters[w.serving].find(m.isPeer)
	return e != nil && e.learner || m.last == nil && !m.has(layout.APIServer) && w.votes(m)
}

// cordoned returns the workers that answer, and take no pods.
func (w *World) cordoned() (names []string) {
	for _, m := range w.machines {
		if !m.isControlPlane() && !m.off && !m.hangs && field(w.clusters[w.serving].store.objects[nodeKey(m)], "spec", "unschedulable") == true {
			names = append(names, m.name)
		}
	}
	return names
}

// healthy reports whether everything works that runs on m.
func (w *World) healthy(m *machine) bool {
	for name := range m.programs {
		if !m.works(name) {
			return false
		}
	}
	return m.proxies() && w.findsAPI(m) && (!m.isControlPlane() || w.servesAPI(m))
}

// thief is a holder of the Lease that is no operator.
const thief = "thief"

// refusesLease reports whether the Lease is free, and a dead webhook keeps every command from taking it.
func (w *World) refusesLease(holder string) bool {
	return holder == "" && w.clusters[w.serving].hasDeadWebhook()
}

// holdsLock reports whether p has the Lease, or may do without and the control planes keep its operation. They must keep no other.
func (w *World) holdsLock(p *Process) bool {
	var leaseHolder string
	if w.live() != nil || w.leaser == p { // a process cannot notice at once that etcd has lost its quorum
		leaseHolder = holder(w.clusters[w.serving].store.objects[lockKey])
	}
	held := p.is(leaseHolder)
	members := 0
	for _, m := range w.machines {
		o, err := lock.ReadOperation(m.Machine)
		w.assert(err)
		if o != nil && !m.off && (p.here == nil || p.here == m) { // a command on a machine sees no other
			if !p.is(o.Operator) {
				return false
			}
			held = held || !p.needsLease || leaseHolder == thief || w.refusesLease(leaseHolder)
		}
		if m.isControlPlane() && m.has("kubelet") {
			members++
		}
	}
	return held || members == 0 // destroy has cleaned all control planes
}

// checkVersions judges a step that has made m out of was.
func (w *World) checkVersions(p *Process, s Step, was, m *machine) {
	for name, old := range was.programs {
		if now, runs := m.programs[name]; runs && now.version != old.version && m.isControlPlane() {
			w.requireSnapshot("a version changes")
		}
	}
	kubelet, c := m.programs["kubelet"].version, w.clusters[w.serving]
	if was.has("kubelet") && was.programs["kubelet"].version != kubelet && c.store.objects[podKey(m)] != nil && !w.denies(m) {
		w.violate("%s stops or replaces the kubelet of a node that is not drained", s.Name)
	}
	isLeftBehind := m.off || m.hangs || p.hasWarned("kubelets are newer")
	if m.missed = (m.missed || isLeftBehind && !m.isControlPlane()) && was.programs["kubelet"].version == kubelet; m.missed {
		return
	}
	for _, server := range w.machines {
		api := server.programs["kube-apiserver"].version
		if kubelet != "" && api != "" && !server.off && (server == m || !m.isControlPlane()) && kubeversion.Older(api, kubelet) {
			w.violate("the kubelet of %s is newer than the API server of %s", m.name, server.name)
		}
	}
}

// checkOwner judges a change that a machine of that owner has admitted.
func (w *World) checkOwner(p *Process, m *machine, owner node.Owner) {
	isOther := p.here == nil && owner.ClusterName != p.command.Cluster.Name
	if owner.Cluster != "" && (isOther || owner.Node != m.name || owner.Cluster == ForeignID) {
		w.violate("%s changes %s", p.command.Name, owner)
	}
}

// ForeignID is the ID of a cluster that no command may change.
const ForeignID = "0123456789abcdef"

// lateWrite names a write that may come after the snapshot of the running operation.
const lateWrite = "late"

// requireSnapshot fails the test unless a state directory has a snapshot with all that the user has written.
func (w *World) requireSnapshot(when string) {
	paths, err := filepath.Glob(filepath.Join(w.Dir, "*", "snapshots", "*.slipway"))
	onMachines, machinesErr := filepath.Glob(filepath.Join(w.Dir, "machines", "*", layout.LocalState, "snapshots", "*.slipway"))
	aside, asideErr := filepath.Glob(filepath.Join(w.Dir, "machines", "*", layout.Removed, "*", "snapshots", "*.slipway"))
	w.assert(errors.Join(err, machinesErr, asideErr))
	written := func(s *store) int {
		isLate := func(o object) bool { return text(o, "metadata", "name") == lateWrite }
		return len(slices.DeleteFunc(list(s, "configmaps", "default", "")["items"].([]object), isLate))
	}
	for _, path := range slices.Concat(paths, onMachines, aside) {
		if s := w.snapshots[w.snapshotIn(path)]; s != nil && written(s) == written(w.clusters[w.serving].store) {
			return
		}
	}
	w.violate("%s without a snapshot", when)
}

// snapshotIn returns the hash of the snapshot in the archive at path, or "" if no key that a state directory or a machine
// has opens it.
func (w *World) snapshotIn(path string) string {
	var identities []archive.Identity
	for _, dir := range []string{"*", "machines/*" + layout.LocalState, "machines/*" + layout.Removed + "/*/state"} {
		files, err := filepath.Glob(filepath.Join(w.Dir, dir, "pki", "backup.key"))
		w.assert(err)
		for _, file := range files {
			found, err := archive.ReadIdentities(file)
			w.assert(err)
			identities = append(identities, found...)
		}
	}
	for _, m := range w.machines {
		found, _ := age.ParseIdentities(bytes.NewReader(m.file(pki.BackupKeyPath))) // only control planes have any
		identities = append(identities, found...)
	}
	a, err := archive.Open(path)
	w.assert(err)
	defer a.Close()
	if _, err := a.Unlock(identities...); err != nil {
		return ""
	}
	var content bytes.Buffer
	w.assert(a.WriteSnapshot(&content, math.MaxInt64))
	return node.Hash(content.Bytes())
}

// CheckDeclared fails the test unless the cluster consists of exactly these healthy nodes at that version, and is at rest:
// no node is cordoned or half changed, and nobody has the lock. Other machines must be clean or off.
func (w *World) CheckDeclared(version string, nodes ...string) { w.CheckStaged(version, nil, nodes...) }

// CheckStaged is like [World.CheckDeclared], but the workers in held must have the older of [Versions].
func (w *World) CheckStaged(version string, held []string, nodes ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.settle()
	c := w.live()
	if c == nil {
		w.violate("in the end, etcd has no quorum")
		return
	}
	// A process with a fault may leave its Lease to expire.
	if w.leaser != nil && !w.leaser.Struck && holder(c.store.objects[lockKey]) != "" {
		w.violate("in the end, the Lease is held")
	}
	for _, m := range w.machines {
		n, e := c.store.objects[nodeKey(m)], c.find(m.isPeer)
		facts := map[string]bool{"has a Node": n != nil, "is a member of etcd": e != nil, "is not clean": !m.off && len(m.resources) > 0}
		version := version
		if slices.Contains(held, m.name) {
			version, _ = Versions()
		}
		if slices.Contains(nodes, m.name) {
			facts = map[string]bool{
				"has no Node":          n == nil,
				"is unknown to etcd":   m.isControlPlane() && e == nil,
				"is not healthy":       !w.healthy(m),
				"has no pod network":   !m.network.isUp || announcedAddress(n) != m.address,
				"is cordoned":          field(n, "spec", "unschedulable") == true,
				"is half changed":      m.last == nil || len(m.diff(*m.last)) > 0,
				"keeps an operation":   m.Exists(node.OperationFile),
				"runs another version": m.programs["kubelet"].version != version || m.isControlPlane() && m.programs["kube-apiserver"].version != version,
			}
		}
		for fact, holds := range facts {
			if holds {
				w.violate("in the end, %s %s", m.name, fact)
			}
		}
	}
}

// CheckClean fails the test if anything of a cluster is left on a machine that is on.
func (w *World) CheckClean() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.machines {
		if !m.off && (len(m.resources) > 0 || m.Exists(node.InventoryFile) || m.Exists(node.OperationFile)) {
			w.violate("in the end, %s is not clean", m.name)
		}
	}
}
