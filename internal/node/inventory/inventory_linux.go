// Package inventory is what a machine remembers between runs: which resources are Slipway's, and how the machine was before.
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
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
)

// inventoryVersion is the version of the inventory's format that this binary writes. It reads older ones. From 2 on etcd starts only with its
// mark, and machines keep operations: a program that knows neither must not touch such a machine. From 3 on, the cluster keeps a
// record of what was applied, which an older program would ignore.
const inventoryVersion = 3

// Inventory is what the machine remembers between runs: which resources are ours, how they were
// before, and what it would be slow to find out again. A resource is entered before it is first
// touched, so that a crash leaves nothing behind that nobody knows of.
type Inventory struct {
	Version     int      `json:"version"`
	Cluster     string   `json:"cluster"`
	ClusterName string   `json:"clusterName,omitempty"`
	Node        string   `json:"node"`
	Entries     []*Entry `json:"entries"`         // in the order in which they were first converged
	Found       *Found   `json:"found,omitempty"` // the machine before its first converge
}

// Entry is one resource of ours.
type Entry struct {
	ID      node.ResourceID            `json:"id"`                // Resource.ID
	Created bool                       `json:"created,omitempty"` // was not there before
	Saved   bool                       `json:"saved,omitempty"`   // what was there before lies in before, in its home
	Implied bool                       `json:"implied,omitempty"` // a parent directory that no resource names
	Secret  bool                       `json:"secret,omitempty"`
	Before  string                     `json:"before,omitempty"`  // sysctl: the value; unit: "enabled", "active"; swap: the devices
	Made    bool                       `json:"made,omitempty"`    // file with Once: it has been there
	Mount   string                     `json:"mount,omitempty"`   // directory of volumes: the mount point of the disk that has its mark
	Refused string                     `json:"refused,omitempty"` // optional sysctl: the value that the kernel would not take
	SHA256  string                     `json:"sha256,omitempty"`  // binary: hex digest of the file with this Stamp
	Stamp   *files.Stamp               `json:"stamp,omitempty"`
	Inputs  map[node.ResourceID]string `json:"inputs,omitempty"` // unit: what it was last started with, by resource ID
}

func inventoryPath(m machine.Machine) string { return m.Path(node.InventoryFile) }

// Read returns an empty inventory where there is none.
func Read(m machine.Machine) (*Inventory, error) {
	path := inventoryPath(m)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &Inventory{Version: inventoryVersion}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read inventory: %w", err)
	}
	inv := new(Inventory)
	if err := json.Unmarshal(b, inv); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; restore it, or remove it to have everything found there taken for Slipway's own", path, err)
	}
	if inv.Version > inventoryVersion {
		return nil, fmt.Errorf("%s has version %d, this slipway knows %d: use the newer slipway that wrote it", path, inv.Version, inventoryVersion)
	}
	return inv, nil
}

// Write replaces the inventory in one step, on disk before it returns.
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

// Drop forgets id.
func (inv *Inventory) Drop(id node.ResourceID) {
	inv.Entries = slices.DeleteFunc(inv.Entries, func(e *Entry) bool { return e.ID == id })
}

// Orphans lists what is ours and not in s any more, last converged first.
func (inv *Inventory) Orphans(s node.State) []*Entry {
	if s.Part {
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

// NoteMade remembers of a file with Once that it has been there, if it is there.
func (inv *Inventory) NoteMade(m machine.Machine, r node.Resource) {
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
