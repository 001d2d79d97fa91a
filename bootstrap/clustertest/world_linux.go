package clustertest

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/bundle/bundletest"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
)

// World is the machines cp-1 to cp-6, w-1 and w-2, all that runs on them, and the operators' files. cp-2 and w-2 are arm64.
// Use it inside a synctest bubble. Its methods may be called while a command runs.
type World struct {
	// Dir has the bundles, the operators' state directories, and a folder for each machine.
	Dir string

	mu sync.Mutex // never held while time passes
	t  *testing.T
	state
	snapshots  map[string]*store // all that etcd has ever given, by SHA-256
	signatures map[signing]string
	lastHash   etcd.Hash  // of the last snapshot
	log        []string   // of steps, for the report of a failure
	leaser     *Process   // the last that has written the Lease
	writers    []*Process // processes in the order of their changes, without repetitions in a row

	faultyDir    string    // the state directory whose disk has a fault
	electionEnds time.Time // until then, no controller manager or scheduler renews its Lease
}

// state is the part of a World that a checkpoint copies.
type state struct {
	machines []*machine
	clusters map[string]*cluster // by token
	lastID   uint64              // of members, clusters and objects
	serving  string              // token of the last cluster that had a quorum
	guarded  bool                // the cluster has data, and the invariants apply

	orphanTime time.Duration // for which the pods of a deleted Node stay
}

// Address returns the address that the named machine has at first.
func Address(name string) netip.Addr {
	last := 10 + name[len(name)-1] - '0'
	if strings.HasPrefix(name, "w-") {
		last += 10
	}
	return netip.AddrFrom4([4]byte{10, 0, 0, last})
}

// Versions returns the two versions of Kubernetes that a World has bundles for.
func Versions() (older, newer string) { return versiontest.Previous(), kubeversion.Default() }

// nextPatch returns the patch release after v.
func nextPatch(v string) string {
	parsed := version.MustParse(v)
	return parsed.WithPatch(parsed.Patch() + 1).String()
}

// Bundle returns the path of the amd64 bundle for a version.
func (w *World) Bundle(version string) string { return w.bundleFor(version, arch.AMD64) }

func (w *World) bundleFor(version, architecture string) string {
	return filepath.Join(w.Dir, version+"-"+architecture+".bundle")
}

func newWorld(t *testing.T) *World {
	// In memory, fsync costs nothing.
	dir, err := os.MkdirTemp("/dev/shm", "slipway-clustertest-")
	if err != nil {
		dir = t.TempDir()
	}
	t.Cleanup(func() { must(t, rmtree.RemoveAll(dir)) })
	w := &World{Dir: dir, snapshots: map[string]*store{}, signatures: map[signing]string{}, state: state{clusters: map[string]*cluster{}}}
	for _, name := range []string{"cp-1", "cp-2", "cp-3", "cp-4", "cp-5", "cp-6", "w-1", "w-2"} {
		w.addMachine(name, Address(name).String())
	}
	older, newer := Versions()
	for _, architecture := range arch.Names() {
		bundletest.WriteCluster(t, w.bundleFor(older, architecture), older, architecture)
		bundletest.WriteCluster(t, w.bundleFor(newer, architecture), newer, architecture)
	}
	return w
}

func (w *World) addMachine(name, address string) {
	m := &machine{name: name, address: address, disk: emptyDisk()}
	m.Root = filepath.Join(w.Dir, "machines", name)
	w.machines = append(w.machines, m)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (w *World) newID() uint64 {
	w.lastID++
	return w.lastID
}

// at returns the machine with the address of host, which may have a scheme and a port. It returns nil if there is none.
func (w *World) at(host string) *machine {
	address, _, _ := strings.Cut(strings.TrimPrefix(host, "https://"), ":")
	for _, m := range w.machines {
		if m.address == address {
			return m
		}
	}
	return nil
}

// edit changes the named machine behind Slipway's back.
func (w *World) edit(name string, change func(*machine)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.settle()
	m := w.named(name)
	m.disturbed = m.disturbed && !w.healthy(m) // what happens from now on is not the fault of a step
	change(m)
	w.settle()
}

func (w *World) named(name string) *machine {
	return w.machines[slices.IndexFunc(w.machines, func(m *machine) bool { return m.name == name })]
}

// PowerOff switches a machine off. It keeps its disk.
func (w *World) PowerOff(name string) { w.edit(name, func(m *machine) { m.off = true }) }

// Kill switches a machine off for good, also in the middle of a reboot.
func (w *World) Kill(name string) {
	w.edit(name, func(m *machine) { m.off, m.rebootAt, m.staysOff = true, time.Time{}, false })
}

// PowerOn switches a machine on again.
func (w *World) PowerOn(name string) {
	w.edit(name, func(m *machine) {
		if m.staysOff {
			m.rebootAt = time.Now().Add(-shutdownTime)
		}
		m.off, m.staysOff = m.staysOff, false
	})
}

// CutOff separates a machine's etcd member from the others, or joins it again. It still answers its clients.
// From then on, no command is to blame that the machine is unhealthy.
func (w *World) CutOff(name string, cut bool) {
	w.edit(name, func(m *machine) { m.cutOff, m.disturbed = cut, false })
}

// DamageData damages the database of a machine's etcd member, which crashes from then on.
func (w *World) DamageData(name string) {
	w.edit(name, func(m *machine) { m.data.damaged = m.data.member != 0 })
}

// DeleteData deletes the data of a machine's etcd member.
func (w *World) DeleteData(name string) { w.edit(name, func(m *machine) { m.data = etcdData{} }) }

// Access is a set of ways in which a running machine keeps Slipway out.
type Access int

const (
	LoginRefused   Access = 1 << iota // sshd answers, and accepts no key
	SSHDropped                        // sshd does not answer
	PortsDropped                      // etcd and the API server answer only their peers and the endpoint
	HostKeyChanged                    // sshd shows another key than known_hosts has
)

// A machine that has LockoutFile refuses new logins, unless it also has AllowFile. Open connections still work.
const (
	LockoutFile = "/etc/lockout"
	AllowFile   = "/etc/allow"
)

// Restrict sets how a machine keeps Slipway out. 0 lets it in again.
func (w *World) Restrict(name string, a Access) { w.edit(name, func(m *machine) { m.access = a }) }

// Reinstall gives a machine an empty disk and switches it on. The machine then belongs to owner, which may be zero.
func (w *World) Reinstall(name string, owner node.Owner) {
	w.edit(name, func(m *machine) {
		m.disk, m.off = emptyDisk(), false
		must(w.t, rmtree.RemoveAll(m.Root))
		must(w.t, inventory.Write(m.Machine, &inventory.Inventory{Cluster: owner.Cluster, ClusterName: owner.ClusterName, Node: owner.Node}))
	})
}

// ReinstallUnnoticed is [World.Reinstall] within the time for which Kubernetes believes the last status of a Node.
func (w *World) ReinstallUnnoticed(name string) {
	w.edit(name, func(m *machine) { m.disk, m.unnoticed = emptyDisk(), true })
	w.Reinstall(name, node.Owner{})
}

// staleMember is what Break notes for "member".
const staleMember = "member "

// Break keeps a program of that version from working on a machine. The program is "kubelet", "kube-proxy", or a static
// pod. "member" without a version stops etcd, while the API still shows its Node as Ready.
// Empty arguments repair the machine.
func (w *World) Break(name, program, version string) {
	w.edit(name, func(m *machine) { m.broken = program + " " + version })
}

// DeleteManifest stops a static pod, until an apply writes its manifest again.
func (w *World) DeleteManifest(name, pod string) { w.edit(name, func(m *machine) { m.stopPod(pod) }) }

// BreakManifest edits the manifest of a static pod so that the pod crashes, and restarts the kubelet. That kubelet
// never reaches its API server, so it does not replace the pod when the manifest changes.
func (w *World) BreakManifest(name, pod string) {
	w.edit(name, func(m *machine) {
		file, p := *m.resources[node.StaticPodID(pod)].File, m.programs[pod]
		file.Content, p.stuck = slices.Concat(file.Content, []byte("# edited\n")), true
		m.resources[node.StaticPodID(pod)], m.programs[pod] = node.Resource{File: &file}, p
	})
}

// Runs returns the versions of a machine's kubelet and API server. A version is "" if the program does not work.
func (w *World) Runs(name string) (kubelet, apiServer string) {
	w.edit(name, func(m *machine) {
		if m.works("kubelet") {
			kubelet = m.programs["kubelet"].version
		}
		if w.servesAPI(m) {
			apiServer = m.programs["kube-apiserver"].version
		}
	})
	return kubelet, apiServer
}

// checkpoint returns a function that takes the world back to this moment. No process may run at either time.
func (w *World) checkpoint() (reset func(*testing.T)) {
	saved, now, restore := w.clone(), time.Now(), w.saveFiles(w.Dir)
	return func(t *testing.T) {
		time.Sleep(time.Until(now))
		w.t, w.state, w.log, w.writers, w.leaser = t, saved.clone(), nil, nil, nil
		restore()
	}
}

// saveFiles returns a function that takes the files and links below dir back to this moment.
func (w *World) saveFiles(dir string) (restore func()) {
	create := w.readFiles(dir)
	return func() {
		w.assert(rmtree.RemoveAll(dir))
		create()
	}
}

// readFiles returns a function that creates the files and links below dir again.
func (w *World) readFiles(dir string) func() {
	var create []func() error
	w.assert(filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = e.Info()
		}
		var content []byte
		var target string
		switch {
		case err != nil:
		case e.IsDir():
			create = append(create, func() error { return os.MkdirAll(path, 0o700) })
		case e.Type() == fs.ModeSymlink:
			target, err = os.Readlink(path)
			create = append(create, func() error { return os.Symlink(target, path) })
		default:
			content, err = os.ReadFile(path)
			create = append(create, func() error {
				if err := os.WriteFile(path, content, 0o600); err != nil {
					return err
				}
				return os.Chtimes(path, info.ModTime(), info.ModTime())
			})
		}
		if errors.Is(err, fs.ErrNotExist) { // a temporary file of another goroutine
			return nil
		}
		return err
	}))
	return func() {
		for _, do := range create {
			w.assert(do())
		}
	}
}

func (s state) clone() state {
	s.machines, s.clusters = slices.Clone(s.machines), maps.Clone(s.clusters)
	for i, m := range s.machines {
		m = new(*m)
		m.resources, m.stale, m.programs, m.marks = maps.Clone(m.resources), maps.Clone(m.stale), maps.Clone(m.programs), maps.Clone(m.marks)
		m.aside = slices.Clone(m.aside)
		s.machines[i] = m
	}
	for token, c := range s.clusters {
		c = new(*c)
		c.members = slices.Clone(c.members)
		s.clusters[token] = c
	}
	return s
}

// settle lets etcd and the controllers react to the last change, and to the time that has passed.
func (w *World) settle() {
	for _, m := range w.machines {
		m.followReboot()
	}
	w.runEtcd()
	w.checkClusters()
	if c := w.live(); c != nil && slices.ContainsFunc(w.machines, w.servesAPI) {
		w.runControllers(c)
	}
	w.replicate()
}

func (w *World) logf(format string, args ...any) {
	w.log = append(w.log, time.Now().Format("15:04:05.0 ")+fmt.Sprintf(format, args...))
}
