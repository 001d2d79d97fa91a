package converge

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
	"github.com/slipway/slipway/internal/node/resource"
	"github.com/slipway/slipway/pki"
)

// lastPath returns the path of the last complete state that was converged, which [Revert] returns to. The file holds
// secrets.
func lastPath(m machine.Machine) string { return m.Path(node.LastStateFile) }

// commitState records s as the last complete state, and deletes what was kept for a revert.
//
// The partial states before s may have started other versions of its static pods. Those must end first: afterwards no
// difference would show them, and a kubelet without an API server would keep them for ever.
func commitState(ctx context.Context, m machine.Machine, s node.State) error {
	changes, err := unfinished(m, s)
	if err != nil {
		return err
	}
	if node.IsUnfinished(changes) {
		if err := pods.StopOutdated(ctx, m, s); err != nil {
			return err
		}
	}
	if err := writeLast(m, s); err != nil {
		return err
	}
	if err := resource.DeleteBinaryBackups(m); err != nil {
		return err
	}
	return endPart(m)
}

func writeLast(m machine.Machine, s node.State) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return durable.WriteFile(lastPath(m), text, 0o600)
}

// readLast returns the last complete state. The error is fs.ErrNotExist if there never was one.
func readLast(m machine.Machine) (s node.State, err error) {
	text, err := os.ReadFile(lastPath(m))
	if err != nil {
		return s, err
	}
	return node.DecodeLastState(text)
}

// Revert converges the machine to its last complete state, which undoes the partial states applied since. It fails if
// there is none. The keyring stays: the cluster has those keys already, and they authenticate the access list.
func Revert(ctx context.Context, m machine.Machine) error {
	s, err := readLast(m)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is not there: what this machine ran before is not known to it", lastPath(m))
	}
	if err != nil {
		return err
	}
	for _, path := range pki.KeyringPaths() {
		keys, err := os.ReadFile(m.Path(path))
		if err == nil {
			s = s.WithFile(node.File{Path: path, Mode: 0o600, Content: keys, Secret: true})
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if s, err = keepHost(m, s); err != nil {
		return err
	}
	return converge(ctx, m, s, hooks{
		before: func(inv *inventory.Inventory, changes []node.Change) error {
			scheduleKubeletRestart(ctx, m, inv, changes)
			return nil
		},
		after: func() error { return commitState(ctx, m, s) },
	})
}

// scheduleKubeletRestart makes each manifest among changes whose pod has no sandbox a changed input of the kubelet. A
// kubelet without an API server keeps such a pod for ever, and nothing shows that. The inventory remembers the restart,
// so it also follows an interrupted revert.
func scheduleKubeletRestart(ctx context.Context, m machine.Machine, inv *inventory.Inventory, changes []node.Change) {
	kubelet := inv.Entry(node.KubeletUnitID)
	if kubelet == nil {
		return
	}
	for _, c := range changes {
		name := c.ID.StaticPod()
		if name == "" || c.Host || c.Action == node.Create {
			continue
		}
		started, err := pods.HasSandbox(ctx, m, name)
		if err != nil { // the revert may be the repair of containerd
			m.Emit(event.Event{Kind: event.Warning, Message: "its kubelet is restarted as a precaution: " + err.Error()})
		}
		if started {
			continue
		}
		if kubelet.Inputs == nil {
			kubelet.Inputs = map[node.ResourceID]string{}
		}
		kubelet.Inputs[c.ID] = ""
	}
}

// Amend converges the partial state s, and merges its resources into the machine's last complete state, so that
// [Revert] keeps them. Other resources are untouched. After an interruption, call it again.
func Amend(ctx context.Context, m machine.Machine, s node.State) error {
	s.Partial = true
	return converge(ctx, m, s, hooks{after: func() error {
		last, err := readLast(m)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // there is nothing that it could go back to
		}
		if err != nil {
			return err
		}
		return writeLast(m, withResources(last, s.Resources))
	}})
}

// withResources returns s with resources replacing those of the same IDs, or appended.
func withResources(s node.State, resources []node.Resource) node.State {
	s.Resources = slices.Clone(s.Resources)
	for _, r := range resources {
		if i := slices.IndexFunc(s.Resources, func(o node.Resource) bool { return o.ID() == r.ID() }); i >= 0 {
			s.Resources[i] = r
		} else {
			s.Resources = append(s.Resources, r)
		}
	}
	return s
}

// partPath returns the path of the file that exists from the first partial state until the next complete one.
func partPath(m machine.Machine) string { return m.Path(layout.Home, "part") }

func beginPart(m machine.Machine) error {
	if err := durable.MkdirAll(filepath.Dir(partPath(m)), 0o700); err != nil {
		return err
	}
	return durable.WriteFile(partPath(m), nil, 0o600)
}

func endPart(m machine.Machine) error { return durable.Remove(partPath(m)) }

// unfinished returns the [node.UnfinishedID] change if s is complete and a partial state was applied last.
func unfinished(m machine.Machine, s node.State) ([]node.Change, error) {
	_, err := os.Stat(partPath(m))
	switch {
	case s.Partial || errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return []node.Change{{ID: node.UnfinishedID, Action: node.Update, Reason: "a run was cut off before this machine had come through"}}, nil
}

// AdoptOriginalID changes the cluster ID on a machine of a restored copy to the ID of the original cluster. It locks
// the machine, and is idempotent.
func AdoptOriginalID(ctx context.Context, m machine.Machine) error {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	inv, err := inventory.Read(m)
	if err != nil || !node.IsCopyID(inv.Cluster) {
		return err
	}
	inv.Cluster = node.OriginalID(inv.Cluster)
	s, err := readLast(m)
	if err == nil {
		s.Cluster = inv.Cluster
		err = writeLast(m, s)
	}
	if err := machine.Ignore(fs.ErrNotExist, err); err != nil {
		return err
	}
	return inventory.Write(m, inv)
}
