package clustertest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	nodemachine "github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// machine keeps its resources in memory. Its owner, operation and record are real files, which the real code reads and writes.
type machine struct {
	nodemachine.Machine
	name, address string
	off           bool
	cutOff        bool // its member does not reach the others
	access        Access
	hangs         bool
	diskFault     DiskFault
	wrongLease    string // an address that its pod network announces in place of the true one
	broken        string // "PROGRAM VERSION" that does not work
	disturbed     bool   // a step has started it or taken it down, and it has not been healthy since
	missed        bool   // a worker was off during a step, and has kept its version since: it may have missed a rollback
	unnoticed     bool   // it was reinstalled, and its Node keeps the former status until the kubelet works
	disk
	uptime
}

// disk is what Slipway has put on a machine, and what runs because of it.
type disk struct {
	prepared    string                            // the ID of the restore whose data lies ready
	resources   map[node.ResourceID]node.Resource // by ID
	stale       map[node.ResourceID]bool          // units whose inputs have changed since they started
	last        *node.State                       // that it last converged to as a whole
	partial     bool                              // it has converged to a part since
	fromKubeadm bool                              // all this is kubeadm's
	programs    map[string]program                // the kubelet and the static pods, by name
	network     networkAgent

	data  etcdData
	aside []etcdData
	marks map[string]bool // of etcd's data, that it has ever made
}

// program is the kubelet or a static pod.
type program struct {
	version    string
	address    string            // that it needs on its machine; "" for none
	settings   map[string]string // flags and annotations of a pod
	started    time.Time
	registered bool // a kubelet has created or found its Node
	stuck      bool // a pod crashes, and its kubelet does not replace it until it was stopped
}

// startTime is how long a program takes until it works. A command that does not wait for it breaks an invariant.
const startTime = 300 * time.Millisecond

func emptyDisk() disk {
	return disk{resources: map[node.ResourceID]node.Resource{}, stale: map[node.ResourceID]bool{}, programs: map[string]program{}, marks: map[string]bool{}}
}

func (m *machine) isControlPlane() bool { return strings.HasPrefix(m.name, "cp-") }

func (m *machine) has(name string) bool {
	_, has := m.programs[name]
	return has && !m.off
}

func (m *machine) works(name string) bool {
	p := m.programs[name]
	if m.hangs || (name == "etcd" && (m.data.damaged || m.diskFault != DiskSound)) {
		return false
	}
	return m.has(name) && m.has("kubelet") && !p.stuck && time.Since(p.started) >= startTime && m.broken != name+" "+p.version &&
		(p.address == "" || p.address == m.address)
}

func (m *machine) hasImage(ref string) bool { return m.resources[node.KindImage.ID(ref)].Image != nil }

// proxies reports whether Services answer through m.
func (m *machine) proxies() bool {
	return m.works("kubelet") && m.broken != "kube-proxy "+m.programs["kubelet"].version
}

// file returns the content of a file, or nil.
func (m *machine) file(name string) []byte {
	if f := m.resources[node.KindFile.ID(name)].File; f != nil {
		return f.Content
	}
	if name == node.LastStateFile && m.last != nil {
		text, _ := json.Marshal(m.last) // a State has nothing that cannot be encoded
		return text
	}
	content, _ := os.ReadFile(m.Path(name))
	return content
}

// diff models converge.Diff.
func (m *machine) diff(s node.State) (changes []node.Change) {
	if m.partial && !s.Partial {
		changes = append(changes, node.Change{ID: node.UnfinishedID, Action: node.Update})
	}
	wanted, changed := map[node.ResourceID]bool{}, map[node.ResourceID]bool{}
	for _, r := range s.Resources {
		id, action := r.ID(), node.Update
		wanted[id] = true
		old, there := m.resources[id]
		switch {
		case r.File != nil && r.File.Once != "":
			if action = node.Create; m.data.mark == r.File.Path {
				continue
			}
		case !there, r.Firewall != nil && old.Firewall.Waits && !r.Firewall.Waits:
			action = node.Create
		case id == node.KindFile.ID(access.ListPath) && m.hasAccess(r.File.Content),
			id == node.KindFile.ID(layout.AdminConf) && m.hasReissuedAdmin(r.File.Content):
			continue
		case r.Unit != nil && (m.stale[id] || slices.ContainsFunc(r.Unit.RestartOn, func(id node.ResourceID) bool { return changed[id] })),
			r.Unit != nil && !slices.Equal(r.Unit.RestartOn, old.Unit.RestartOn):
			action = node.Restart
		case r.File != nil && (bytes.Equal(old.File.Content, r.File.Content) || isRenewal(old.File.Content, r.File)), reflect.DeepEqual(old, r):
			continue
		}
		changed[id] = true
		c := node.Change{ID: id, Action: action, Host: r.IsHost() || old.IsHost()}
		switch action {
		case node.Update:
			c.Before, c.After = shown(old), shown(r)
		case node.Restart:
			c.Reason = "inputs changed"
		}
		changes = append(changes, c)
	}
	for _, id := range slices.Sorted(maps.Keys(m.resources)) {
		if !wanted[id] && s.MayDelete(id) {
			changes = append(changes, node.Change{ID: id, Action: node.Delete, Host: m.resources[id].IsHost()})
		}
	}
	return changes
}

// shown returns what a [node.Change] shows of a program or a static pod. The simulation shows nothing of other resources.
func shown(r node.Resource) string {
	switch {
	case r.Binary != nil:
		return "sha256:" + r.Binary.SHA256
	case r.ID().StaticPod() != "":
		return string(r.File.Content)
	}
	return ""
}

// isRenewal reports whether a machine keeps found, although it differs from the content of f.
func isRenewal(found []byte, f *node.File) bool {
	if f.Renewal != nil && f.Renewal.ByKubelet {
		return pki.IsRotationOf(found, f.Content, f.Renewal.CA, time.Now())
	}
	return f.Renewal != nil && pki.IsRenewalOf(found, f.Content, f.Renewal.CA, time.Now())
}

// converge models converge.Converge.
func (m *machine) converge(s node.State) error {
	inv, err := inventory.Read(m.Machine)
	if err := errors.Join(err, s.Validate()); err != nil {
		return err
	}
	if err := inv.Owner().Admit(s.Owner()); err != nil {
		return err
	}
	if slices.ContainsFunc(s.Resources, func(r node.Resource) bool { return r.ID() == node.ContainerdUnitID }) {
		if m.fromKubeadm && !s.TakeOver {
			return errors.New("kubeadm's files are in the way")
		}
		m.fromKubeadm = false
	}
	actions := map[node.ResourceID]node.Action{}
	for _, c := range m.diff(s) {
		actions[c.ID] = c.Action
	}
	for _, r := range s.Resources {
		if r.File != nil && r.File.Once != "" && actions[r.ID()] != "" {
			if m.data.member != 0 || m.marks[r.File.Path] {
				return errors.New("etcd's data is missing, or belongs to another member")
			}
			m.data.mark = r.File.Path
		}
	}
	for _, r := range s.Resources {
		if r.File != nil && r.File.Once != "" {
			m.marks[r.File.Path] = true
		} else if r.ID() == node.KindFile.ID(access.ListPath) && actions[r.ID()] != "" {
			if err := m.storeAccess(r.File.Content); err != nil {
				return err
			}
		} else if actions[r.ID()] != "" {
			m.make(r)
		}
	}
	for id, action := range actions {
		if action == node.Delete {
			delete(m.resources, id)
			delete(m.programs, id.StaticPod())
		}
	}
	if m.partial = s.Partial; !s.Partial {
		m.last = &s
	}
	if inv.Cluster != "" {
		return nil
	}
	return inventory.Write(m.Machine, &inventory.Inventory{Cluster: s.Cluster, ClusterName: s.ClusterName, Node: s.Node})
}

var (
	podSetting = regexp.MustCompile(`(--initial-cluster[a-z-]*|--quota-backend-bytes|` + components.InputsAnnotation + `)(?:=|: )"?([^"\n]*)`)
	podVersion = regexp.MustCompile(`image: .*:v(.*)`)
)

// make creates or changes one resource, and starts the program that it stands for.
func (m *machine) make(r node.Resource) {
	id := r.ID()
	m.resources[id] = r
	delete(m.stale, id)
	if unit := m.resources[node.KubeletUnitID].Unit; unit != nil && slices.Contains(unit.RestartOn, id) {
		m.stale[node.KubeletUnitID] = true
	}
	if id == node.KubeletUnitID {
		m.startKubelet()
	}
	if name := id.StaticPod(); name != "" && !r.IsHost() && !m.programs[name].stuck {
		p := program{version: string(podVersion.FindSubmatch(r.File.Content)[1]), settings: map[string]string{}, started: time.Now()}
		p.address = firstGroup(ownAddress, r.File.Content)
		for _, found := range podSetting.FindAllSubmatch(r.File.Content, -1) {
			p.settings[string(found[1])] = string(found[2])
		}
		m.programs[name] = p
	}
}

func (m *machine) startKubelet() {
	binary := m.resources[node.KindBinary.ID(layout.Programs+"/kube")].Binary
	if binary == nil || m.resources[node.KubeletUnitID].Unit == nil {
		return
	}
	version, newer := Versions()
	for _, later := range []string{newer, nextPatch(newer)} {
		if node.Hash([]byte("kube "+later+" "+m.arch())) == binary.Blob.Digest {
			version = later
		}
	}
	m.programs["kubelet"] = program{version: version, started: time.Now(),
		address: firstGroup(ownAddress, m.file(layout.Units+"/"+layout.KubeletService))}
}

func (m *machine) stopPod(name string) {
	delete(m.resources, node.StaticPodID(name))
	delete(m.programs, name)
}

func (m *machine) halt(h node.StopRequest) error {
	for _, pod := range h.Pods {
		m.stopPod(pod)
	}
	if h.StopKubelet {
		delete(m.resources, node.KubeletUnitID)
		delete(m.programs, "kubelet")
	} else if h.RestartKubelet {
		m.startKubelet()
	}
	return nil
}

// revert models converge.Revert.
func (m *machine) revert() error {
	if m.last == nil {
		return errors.New("the machine was never whole")
	}
	last := *m.last
	for _, path := range pki.KeyringPaths() {
		if keys := m.resources[node.KindFile.ID(path)].File; keys != nil {
			last = last.WithFile(*keys)
		}
	}
	return m.converge(last)
}

func (m *machine) arch() string {
	if strings.HasSuffix(m.name, "-2") {
		return arch.ARM64
	}
	return arch.AMD64
}

// uname returns the output of uname -m.
func (m *machine) uname() []byte {
	machine, _, _ := strings.Cut(arch.Triplet(m.arch()), "-")
	return []byte(machine)
}

// checkAgent returns an error if text names an agent, and not that of the machine's architecture.
func (m *machine) checkAgent(text []byte) error {
	own, err := agent.BinariesWithoutContent().InstallPath(m.arch())
	if err == nil && bytes.Contains(text, []byte(layout.Agents+"/slipway-")) && !bytes.Contains(text, []byte(own)) {
		return fmt.Errorf("%s has only the agent %s", m.name, own)
	}
	return err
}

// checkArch reports a violation for each resource of s that is for another architecture than m's.
func (w *World) checkArch(m *machine, s node.State) {
	for _, r := range s.Resources {
		foreign := slices.ContainsFunc(r.Blobs(), func(b node.Blob) bool { return b.MediaType != m.arch() })
		if foreign || r.File != nil && m.checkAgent(r.File.Content) != nil {
			w.violate("%s gets %s of another architecture", m.name, r.ID())
		}
	}
}
