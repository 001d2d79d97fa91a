package statedir

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/config"
)

// stateFile holds the [State].
const stateFile = "state.json"

// State is all that Slipway remembers about a cluster, apart from its keys. It holds no secret.
// The control planes keep [State.Shared] in the cluster's record, and each state directory has a copy.
type State struct {
	Applied Applied `json:"applied,omitzero"`
	Nodes   []Node  `json:"nodes,omitzero"` // nil if they are not known
	// Members has the flags with which etcd's members first started, by name. It is nil if they are not known.
	Members  map[string]components.EtcdEntry `json:"members,omitzero"`
	Served   time.Time                       `json:"served,omitzero"`   // when the cluster was last healthy after an apply
	Upgraded VersionChange                   `json:"upgraded,omitzero"` // the last change of version, once it is finished
	// GivenUp has the addresses of the control planes that recoveries have left behind. etcd's port stays open to them, so
	// that a member which returns learns of its removal.
	GivenUp []netip.Addr `json:"givenUp,omitempty"`
	// Notices are for the control planes that restores and recoveries have given up. None is ever dropped, since a machine
	// may return after years. Only [State.AddNotices] changes the list.
	Notices []Notice `json:"notices,omitempty"`
	// Epoch rises whenever a restore or a recovery begins. It is an etcd revision, and the next restore begins above it.
	Epoch      int64      `json:"epoch,omitzero"`
	Unfinished Unfinished `json:"unfinished,omitzero"`
	Local      Local      `json:"local,omitzero"`
}

// Applied holds the settings of the last apply that later applies must compare with: the version, and the network
// settings that cannot change.
type Applied struct {
	Kubernetes string `json:"kubernetes"`
	Pods       string `json:"pods"`
	Services   string `json:"services"`
	DNS        string `json:"dns"`
	Plugin     string `json:"plugin,omitempty"` // "" means Slipway's own; may be UnknownPlugin
	NoProxy    bool   `json:"noProxy,omitempty"`
}

// UnknownPlugin is the value of [Applied.Plugin] for a kubeadm cluster until it is taken over. Only its API knows its
// pod network.
const UnknownPlugin = "unknown"

// AppliedFrom returns the values that [Applied] has after c is applied.
func AppliedFrom(c *config.Cluster) Applied {
	n := c.Network
	return Applied{
		Kubernetes: c.Kubernetes, Pods: cmp.Or(n.PodRange(), config.Off), Services: config.CommaList(n.ServiceRanges()), DNS: n.DNS,
		Plugin: n.Plugin, NoProxy: !n.HasProxy(),
	}
}

// Node holds what is needed to reach a machine after its node is removed from the cluster file.
type Node struct {
	Name             string      `json:"name"`
	Role             config.Role `json:"role"`
	Address          netip.Addr  `json:"address"`
	SecondaryAddress netip.Addr  `json:"secondaryAddress,omitzero"`
	SSHAddress       string      `json:"sshAddress,omitempty"`
	SSH              config.SSH  `json:"ssh"`            // paths of keys, never keys
	BMC              *config.BMC `json:"bmc,omitempty"`  // the path of the password, never the password
	Left             string      `json:"left,omitempty"` // ID of its former cluster, until the machine is cleaned
}

func newNode(n config.Node, left string) Node {
	return Node{Name: n.Name, Role: n.Role, Address: n.Address, SecondaryAddress: n.SecondaryAddress,
		SSHAddress: n.SSHAddress, SSH: n.SSH, BMC: n.BMC, Left: left}
}

func (n Node) config() config.Node {
	return config.Node{Name: n.Name, Role: n.Role, Address: n.Address, SecondaryAddress: n.SecondaryAddress,
		SSHAddress: n.SSHAddress, SSH: n.SSH, BMC: n.BMC}
}

// RemovedNode is a node that is no longer part of its cluster, but whose machine has not been cleaned yet.
type RemovedNode struct {
	config.Node
	Cluster string // ID of the node's former cluster; the directory may belong to another by now
}

// SetNodes replaces s.Nodes with the applied nodes, and the removed nodes that still need cleaning.
func (s *State) SetNodes(applied []config.Node, removed ...RemovedNode) {
	s.Nodes = make([]Node, 0, len(applied)+len(removed))
	for _, n := range applied {
		s.Nodes = append(s.Nodes, newNode(n, ""))
	}
	for _, n := range removed {
		s.Nodes = append(s.Nodes, newNode(n.Node, n.Cluster))
	}
}

// AppliedNodes returns the nodes that were applied last, with only the fields that [Node] has. It returns nil if they are
// not known.
func (s *State) AppliedNodes() []config.Node {
	if s.Nodes == nil {
		return nil
	}
	applied := make([]config.Node, 0, len(s.Nodes))
	for _, n := range s.Nodes {
		if n.Left == "" {
			applied = append(applied, n.config())
		}
	}
	return applied
}

// RemovedNodes returns the nodes that are no longer part of their cluster, and whose machines still need cleaning.
func (s *State) RemovedNodes() (removed []RemovedNode) {
	for _, n := range s.Nodes {
		if n.Left != "" {
			removed = append(removed, RemovedNode{n.config(), n.Left})
		}
	}
	return removed
}

// HasServed reports whether an apply or a restore has ever left the cluster healthy.
func (s *State) HasServed() bool { return !s.Served.IsZero() }

// Local is the part of the [State] that is about one state directory. It never leaves the directory.
type Local struct {
	// Operator is a random ID. It distinguishes state directories that had the same path, as in successive CI jobs.
	Operator string `json:"operator,omitempty"`
	Cursor   Cursor `json:"cursor,omitzero"`
	// Snapshots is about the automatic snapshots, by file name. One that it does not list is never deleted.
	Snapshots map[string]SnapshotUse `json:"snapshots,omitempty"`
	Timings   []Timing               `json:"timings,omitempty"`
	// Former lists the control planes that a restore by hand has replaced. It could neither stop nor clean them.
	Former []FormerNode `json:"former,omitempty"`
}

// Cursor says how much of the cluster's record a state directory knows.
type Cursor struct {
	Cluster string    `json:"cluster"`           // original ID of the cluster that the other fields are about
	Applied bool      `json:"applied,omitempty"` // this directory has applied; Serial and Time name its last entry
	Serial  int64     `json:"serial,omitempty"`
	Time    time.Time `json:"time,omitzero"`
	Copied  string    `json:"copied,omitempty"` // which write of the record the State comes from
	// Wrote has the times of the later entries that this directory has made, under whatever user, host and path.
	Wrote []time.Time `json:"wrote,omitempty"`
}

// SnapshotUse is what has happened since a snapshot was taken.
type SnapshotUse struct {
	// Succeeded is when a change of its kind first succeeded. Age counts from here, because retries may go on for weeks.
	Succeeded time.Time `json:"succeeded,omitzero"`
	Restored  bool      `json:"restored,omitempty"` // a restore was given this snapshot
}

// Timing is how long one stage of a run took.
type Timing struct {
	Stage string        `json:"stage"`
	Node  string        `json:"node,omitempty"` // "" for the stage as a whole
	Took  time.Duration `json:"took"`           // nanoseconds
}

// Shared returns s without what belongs to one operator: s.Local, the BMCs, and the SSH settings except for the port.
func (s *State) Shared() State {
	shared := s.clone()
	shared.Local = Local{}
	for i, n := range shared.Nodes {
		shared.Nodes[i].SSH, shared.Nodes[i].BMC = config.SSH{Port: n.SSH.Port}, nil
	}
	return *shared
}

// clone returns a copy whose fields, lists and maps can be changed without changing s.
func (s *State) clone() *State {
	c := *s
	c.Nodes, c.Members = slices.Clone(s.Nodes), maps.Clone(s.Members)
	c.Local.Snapshots, c.Local.Timings = maps.Clone(s.Local.Snapshots), slices.Clone(s.Local.Timings)
	if r := s.Unfinished.Restore; r != nil {
		c.Unfinished.Restore = new(*r)
	}
	if r := s.Unfinished.Recovery; r != nil {
		c.Unfinished.Recovery = new(*r)
	}
	return &c
}

// State returns a copy of the directory's [State]. It does no I/O, and is safe for concurrent use. A nil Dir has the
// empty State.
func (d *Dir) State() *State {
	if d == nil {
		return new(State)
	}
	return d.state.Load().clone()
}

// Update calls change with a copy of the [State], and stores the result atomically. It writes nothing if that is the
// same as before. It is safe for concurrent use. change must not call Update.
func (d *Dir) Update(change func(*State)) error {
	if err := d.writable(); err != nil {
		return err
	}
	d.updating.Lock()
	defer d.updating.Unlock()
	s := d.State()
	change(s)
	text, err := json.MarshalIndent(storedState{s, d.earlier}, "", "  ")
	if err != nil || bytes.Equal(text, d.stored) {
		return err
	}
	if err := durable.WriteFile(d.at(stateFile), text, 0o600); err != nil {
		return fmt.Errorf("save the cluster's state: %w", err)
	}
	d.stored = text
	d.state.Store(s.clone())
	return nil
}

// Cache is [Dir.Update] for a change that can be read from the cluster again. A read-only directory keeps it in memory.
func (d *Dir) Cache(change func(*State)) error {
	if d.lock != nil {
		return d.Update(change)
	}
	s := d.State()
	change(s)
	d.state.Store(s.clone())
	return nil
}

// storedState is the content of stateFile.
type storedState struct {
	*State
	// Earlier is the digest of the [migrate.StateFiles] that the State descends from, or "" if there are none.
	Earlier string `json:"earlier,omitempty"`
}

// readState loads the [State]. A missing file is the empty State.
func (d *Dir) readState() (err error) {
	stored := storedState{State: new(State)}
	d.stored, err = os.ReadFile(d.at(stateFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return fmt.Errorf("read the cluster's state: %w", err)
	default:
		if err := json.Unmarshal(d.stored, &stored); err != nil {
			return fmt.Errorf("%s is damaged: %w: move it away, and Slipway reads the state from the control planes",
				d.at(stateFile), err)
		}
	}
	if stored, err = d.followEarlierFiles(stored); err != nil {
		return err
	}
	d.earlier = stored.Earlier
	d.state.Store(stored.State)
	return nil
}
