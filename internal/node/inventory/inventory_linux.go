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

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/format"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
)

// inventoryVersion is the only format version that this binary writes and reads.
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

// Read returns the machine's inventory, or an empty one if there is no file. It fails if the file is damaged or has
// another version.
func Read(m machine.Machine) (*Inventory, error) {
	path := inventoryPath(m)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &Inventory{Version: inventoryVersion}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read inventory: %w", err)
	}
	if err := format.Check(b, "version", inventoryVersion); err != nil {
		return nil, fmt.Errorf("%s %w: use the slipway that wrote it", path, err)
	}
	inv := new(Inventory)
	if err := json.Unmarshal(b, inv); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; restore it, or remove it to have everything found there taken for Slipway's own", path, err)
	}
	return inv, nil
}

// Write atomically replaces the machine's inventory file, and syncs it.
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
	if err := durable.WriteFile(path, b, 0o600); err != nil {
		return fmt.Errorf("write inventory: %w", err)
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

// Orphans returns the entries to delete because s no longer has them, newest first. It omits spared images and implied
// parent directories, and returns nil for a partial state.
func (inv *Inventory) Orphans(s node.State) []*Entry {
	if s.Partial {
		return nil
	}
	wanted := map[node.ResourceID]bool{}
	for _, r := range s.Resources {
		wanted[r.ID()] = true
	}
	var out []*Entry
	for _, e := range slices.Backward(inv.Entries) {
		if !wanted[e.ID] && !e.Implied && !slices.Contains(s.Spared, e.ID) {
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
