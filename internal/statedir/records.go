package statedir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"regexp"
	"time"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/config"
)

// Put atomically writes v as JSON to the file NAME.json, unless the file already has that content. name may have
// lower-case letters, digits and hyphens. v must not hold secrets.
func (d *Dir) Put(name string, v any) error {
	if err := d.writable(); err != nil {
		return err
	}
	file, err := d.jsonFile(name)
	if err != nil {
		return err
	}
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("keep %s in the state directory: %w", name, err)
	}
	text = append(text, '\n')
	if old, err := os.ReadFile(file); err == nil && bytes.Equal(old, text) {
		return nil
	}
	if err := durable.WriteFile(file, text, 0o600); err != nil {
		return fmt.Errorf("keep %s in the state directory: %w", name, err)
	}
	return nil
}

// Get decodes the file NAME.json into v, and reports whether the file exists. A missing file is not an error.
func (d *Dir) Get(name string, v any) (bool, error) {
	file, err := d.jsonFile(name)
	if err != nil {
		return false, err
	}
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read %s from the state directory: %w", name, err)
	}
	if err := json.Unmarshal(text, v); err != nil {
		return false, fmt.Errorf("%s is not what Slipway wrote: %w", file, err)
	}
	return true, nil
}

// Delete deletes the file NAME.json that [Dir.Put] wrote. A missing file is not an error.
func (d *Dir) Delete(name string) error {
	if err := d.writable(); err != nil {
		return err
	}
	file, err := d.jsonFile(name)
	if err != nil {
		return err
	}
	if err := durable.Remove(file); err != nil {
		return fmt.Errorf("drop %s from the state directory: %w", name, err)
	}
	return nil
}

func (d *Dir) jsonFile(name string) (string, error) {
	file := name + ".json"
	if !regexp.MustCompile(`^[a-z0-9][a-z0-9-]*$`).MatchString(name) || file == markerFile {
		return "", fmt.Errorf("%q cannot name a part of the state", name)
	}
	return d.at(file), nil
}

const nodesName = "nodes"

// storedNode holds what is needed to reach a machine after its node is removed from the cluster file.
type storedNode struct {
	Name       string      `json:"name"`
	Role       config.Role `json:"role"`
	Address    netip.Addr  `json:"address"`
	SSHAddress string      `json:"sshAddress,omitempty"`
	SSH        config.SSH  `json:"ssh"`            // paths of keys, never keys
	BMC        *config.BMC `json:"bmc,omitempty"`  // the path of the password, never the password
	Left       string      `json:"left,omitempty"` // ID of its former cluster, until the machine is cleaned

	SecondaryAddress netip.Addr `json:"secondaryAddress,omitzero"`
}

// RemovedNode is a node that is no longer part of its cluster, but whose machine has not been cleaned yet.
type RemovedNode struct {
	config.Node
	Cluster string // ID of the node's former cluster; the directory may belong to another by now
}

// PutNodes replaces the stored list of nodes with the applied nodes, and the removed nodes that still need cleaning.
func (d *Dir) PutNodes(nodes []config.Node, left ...RemovedNode) error {
	out := make([]storedNode, 0, len(nodes)+len(left))
	for _, n := range nodes {
		out = append(out, storedNode{n.Name, n.Role, n.Address, n.SSHAddress, n.SSH, n.BMC, "", n.SecondaryAddress})
	}
	for _, n := range left {
		out = append(out, storedNode{n.Name, n.Role, n.Address, n.SSHAddress, n.SSH, n.BMC, n.Cluster, n.SecondaryAddress})
	}
	return d.Put(nodesName, out)
}

// Nodes returns the nodes that were applied last, with only their name, role, addresses, and SSH and BMC settings. It
// returns nil if [Dir.PutNodes] was never called.
func (d *Dir) Nodes() ([]config.Node, error) {
	nodes, _, err := d.nodes()
	return nodes, err
}

// RemovedNodes returns the nodes that are no longer part of their cluster, and whose machines still need cleaning.
func (d *Dir) RemovedNodes() ([]RemovedNode, error) {
	_, left, err := d.nodes()
	return left, err
}

func (d *Dir) nodes() (nodes []config.Node, left []RemovedNode, err error) {
	var kept []storedNode
	if found, err := d.Get(nodesName, &kept); err != nil || !found {
		return nil, nil, err
	}
	nodes = make([]config.Node, 0, len(kept))
	for _, n := range kept {
		one := config.Node{Name: n.Name, Role: n.Role, Address: n.Address, SSHAddress: n.SSHAddress, SSH: n.SSH, BMC: n.BMC,
			SecondaryAddress: n.SecondaryAddress}
		if n.Left == "" {
			nodes = append(nodes, one)
		} else {
			left = append(left, RemovedNode{one, n.Left})
		}
	}
	return nodes, left, nil
}

const timingsName = "timings"

// Timing is how long one stage of a run took.
type Timing struct {
	Stage   string        `json:"stage"`
	Node    string        `json:"node,omitempty"` // "" for the stage as a whole
	Started time.Time     `json:"started"`
	Took    time.Duration `json:"took"` // nanoseconds
}

// PutTimings replaces the stored stage durations with t.
func (d *Dir) PutTimings(t []Timing) error { return d.Put(timingsName, t) }

// Timings returns the stage durations that [Dir.PutTimings] stored last, or nil if there are none.
func (d *Dir) Timings() ([]Timing, error) {
	var out []Timing
	_, err := d.Get(timingsName, &out)
	return out, err
}
