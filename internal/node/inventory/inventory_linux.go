// Package inventory stores, on the machine, which resources Slipway manages and how the machine was before.
package inventory

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/kube/netdump"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/format"
	"github.com/slipway/slipway/internal/migrate"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/kernel"
	"github.com/slipway/slipway/internal/node/machine"
)

// inventoryVersion is the format version that this binary writes. It also reads the earlier ones.
const inventoryVersion = 4

// Inventory is the machine's list of the resources that Slipway manages, with their former state and cached digests. A
// resource is entered before its first change, so a crash leaves nothing untracked.
type Inventory struct {
	Version     int       `json:"version"`
	Cluster     string    `json:"cluster"`
	ClusterName string    `json:"clusterName,omitempty"`
	Node        string    `json:"node"`
	Entries     []*Entry  `json:"entries"`         // in the order in which they were first converged
	Found       *Baseline `json:"found,omitempty"` // the machine before its first converge
	// DataMark is the line in each [layout.DataMark] of this node. It stays the same if the cluster gets a new ID.
	DataMark string `json:"dataMark,omitempty"`
}

// Entry records one resource that Slipway manages, and what is needed to undo it.
type Entry struct {
	ID      node.ResourceID            `json:"id"`                // Resource.ID
	Created bool                       `json:"created,omitempty"` // it did not exist before
	Saved   bool                       `json:"saved,omitempty"`   // a copy of the former file is in Slipway's home
	Implied bool                       `json:"implied,omitempty"` // a parent directory that no resource names
	Secret  bool                       `json:"secret,omitempty"`
	Host    bool                       `json:"host,omitempty"`    // see [node.Resource.IsHost]; only a complete state clears it
	Before  string                     `json:"before,omitempty"`  // sysctl: the value; unit: "enabled", "active"; swap: the devices
	Made    bool                       `json:"made,omitempty"`    // file with Once, source of a mount: it was created at some time
	Mount   string                     `json:"mount,omitempty"`   // directory of volumes: the mount point of the disk that has its mark
	Source  string                     `json:"source,omitempty"`  // mount: the directory that is mounted
	Refused string                     `json:"refused,omitempty"` // optional sysctl: the value that the kernel would not take
	SHA256  string                     `json:"sha256,omitempty"`  // binary: hex digest of the file with this Stamp
	Stamp   *files.Stamp               `json:"stamp,omitempty"`
	Inputs  map[node.ResourceID]string `json:"inputs,omitempty"` // unit: what it was last started with, by resource ID
	// Checkpoints are the digests of [node.Unit.Checkpoints] that the unit's files were written for.
	Checkpoints map[string]string `json:"checkpoints,omitempty"`
}

func inventoryPath(m machine.Machine) string { return m.Path(node.InventoryFile) }

// Read returns the machine's inventory, or an empty one if there is no file. It reads the copy if the file is
// damaged. It fails if both are, or if the file has a later version.
func Read(m machine.Machine) (*Inventory, error) {
	path := inventoryPath(m)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &Inventory{Version: inventoryVersion}, nil
	}
	if errors.Is(err, unix.EIO) || err == nil && !json.Valid(b) {
		if b, err = os.ReadFile(m.Path(node.InventoryCopy)); err != nil || !json.Valid(b) {
			return nil, node.ErrInventoryLost
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read inventory: %w", err)
	}
	b = migrate.Inventory(b)
	if err := format.Check(b, "version", inventoryVersion); err != nil {
		return nil, fmt.Errorf("%s %w: use the slipway that wrote it", path, err)
	}
	inv := new(Inventory)
	if err := json.Unmarshal(b, inv); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; restore it, or remove it to have everything found there taken for Slipway's own", path, err)
	}
	if inv.Found != nil {
		for place, state := range inv.Found.Places {
			inv.Found.Places[place] = migrate.PathState(state)
		}
	}
	return inv, nil
}

// Write atomically replaces the machine's inventory file and its copy, and syncs them.
func Write(m machine.Machine, inv *Inventory) error {
	inv.Version = inventoryVersion
	b, err := json.MarshalIndent(inv, "", " ")
	if err != nil {
		return err
	}
	path := inventoryPath(m)
	if err := durable.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("write inventory: %w", err)
	}
	for _, path := range []string{m.Path(node.InventoryCopy), path} {
		if err := durable.WriteFile(path, b, 0o600); err != nil {
			return fmt.Errorf("write inventory: %w", err)
		}
	}
	return nil
}

// Entry returns the entry of id, or nil.
func (inv *Inventory) Entry(id node.ResourceID) *Entry {
	for _, e := range inv.Entries {
		if e.ID == id {
			return e
		}
	}
	return nil
}

// Drop removes the entry of id from inv, in memory only.
func (inv *Inventory) Drop(id node.ResourceID) {
	inv.Entries = slices.DeleteFunc(inv.Entries, func(e *Entry) bool { return e.ID == id })
}

// Orphans returns the entries to delete because s no longer has them, newest first. It omits implied parent
// directories, and follows [node.State.MayDelete].
func (inv *Inventory) Orphans(s node.State) []*Entry {
	wanted := map[node.ResourceID]bool{}
	for _, r := range s.Resources {
		wanted[r.ID()] = true
	}
	var out []*Entry
	for _, e := range slices.Backward(inv.Entries) {
		if !wanted[e.ID] && !e.Implied && s.MayDelete(e.ID) {
			out = append(out, e)
		}
	}
	return out
}

// MarkMade sets [Entry.Made] if r is a file with [node.File.Once] that exists now. It does not write the inventory.
func (inv *Inventory) MarkMade(m machine.Machine, r node.Resource) {
	if r.File == nil || r.File.Once == "" {
		return
	}
	if e := inv.Entry(r.ID()); e != nil && m.Exists(r.File.Path) {
		e.Made = true
	}
}

// Owner returns the cluster and the node that the machine belongs to.
func (inv *Inventory) Owner() node.Owner {
	return node.Owner{Cluster: inv.Cluster, ClusterName: inv.ClusterName, Node: inv.Node}
}

// podLinks are the interfaces that the pod network and kube-proxy make.
var podLinks = [...]string{"cni0", "flannel.1", "flannel-v6.1", "flannel-wg", "flannel-wg-v6", "kube-ipvs0"}

// Baseline records how the machine was before its first converge, so that cleaning can restore that.
type Baseline struct {
	Places  map[string]string `json:"places"`            // PathState of each of the ClusterPaths
	Sysctls map[string]string `json:"sysctls,omitempty"` // values of the parameters that Kubernetes changes by itself
	Links   []string          `json:"links,omitempty"`   // network interfaces
}

// clusterSysctls are kernel parameters that the kubelet, kube-proxy and network plugins set by themselves.
var clusterSysctls = [...]string{
	"kernel.keys.root_maxbytes", "kernel.keys.root_maxkeys", "kernel.panic", "kernel.panic_on_oops",
	"vm.overcommit_memory", "vm.panic_on_oom",
	"net.ipv4.ip_forward", "net.ipv6.conf.all.forwarding", "net.ipv6.conf.default.forwarding",
	"net.ipv4.conf.all.route_localnet", "net.ipv4.conf.all.arp_ignore", "net.ipv4.conf.all.arp_announce",
	"net.ipv4.vs.conntrack", "net.ipv4.vs.conn_reuse_mode", "net.ipv4.vs.expire_nodest_conn",
	"net.ipv4.vs.expire_quiescent_template",
	"net.bridge.bridge-nf-call-iptables", "net.bridge.bridge-nf-call-ip6tables",
	"net.netfilter.nf_conntrack_max", "net.netfilter.nf_conntrack_tcp_be_liberal",
	"net.netfilter.nf_conntrack_tcp_timeout_established", "net.netfilter.nf_conntrack_tcp_timeout_close_wait",
}

// IsPodLink reports whether the pod network or kube-proxy makes an interface of that name.
func IsPodLink(name string) bool { return slices.Contains(podLinks[:], name) }

// RecordBaseline returns the current state of the directories, kernel parameters and interfaces that a cluster changes.
// It omits what cannot be read.
func RecordBaseline(m machine.Machine) *Baseline {
	f := &Baseline{Places: map[string]string{}, Sysctls: map[string]string{}}
	for _, place := range clusterPaths {
		f.Places[place] = PathState(m, place)
	}
	for _, key := range clusterSysctls {
		if value, err := kernel.ReadParameter(m, key); err == nil {
			f.Sysctls[key] = value
		}
	}
	links, err := netdump.Links()
	if err == nil {
		for _, l := range links {
			f.Links = append(f.Links, l.Attrs().Name)
		}
	}
	return f
}

// The results of [PathState]. The inventory stores them.
const (
	Absent = "absent" // nothing is at the path
	Empty  = "empty"  // a directory that is empty, except for lost+found
	Used   = "used"   // a directory with content, or a file
)

// clusterPaths backs [ClusterPaths].
var clusterPaths = [...]string{
	"/etc/kubernetes",
	"/etc/cni",
	"/opt/cni",
	"/opt/containerd",
	"/var/lib/cni",
	"/var/lib/kubelet",
	"/var/lib/containerd",
	"/var/lib/etcd",
	"/var/log/pods",
	"/var/log/containers",
	"/var/log/kubernetes",
	"/run/containerd",
	"/run/flannel",
	"/run/netns",
	"/run/xtables.lock",
	"/usr/libexec/kubernetes",
}

// ClusterPaths returns the paths that a running cluster fills by itself, such as /var/lib/kubelet. They are not
// resources of a state.
func ClusterPaths() []string { return slices.Clone(clusterPaths[:]) }

// IsLostFound reports whether e is the directory in which fsck puts recovered files. Every new ext4 disk has one.
func IsLostFound(e fs.DirEntry) bool { return e.IsDir() && e.Name() == "lost+found" }

// PathState returns [Absent], [Empty] or [Used] for one of the [ClusterPaths].
func PathState(m machine.Machine, place string) string {
	list, err := os.ReadDir(m.Path(place))
	list = slices.DeleteFunc(list, func(e fs.DirEntry) bool {
		return IsLostFound(e) || e.Name() == machine.BlobsDirName // blobs are sent before the first look
	})
	switch {
	case err == nil && len(list) == 0:
		return Empty
	case err == nil:
		return Used
	}
	if _, err := os.Lstat(m.Path(place)); err == nil {
		return Used // a file
	}
	return Absent
}
