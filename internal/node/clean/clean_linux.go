// Package clean removes a cluster from a machine, and restores the machine to how Slipway found it.
package clean

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/fault"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/kernel"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
	"github.com/slipway/slipway/internal/node/resource"
)

// Clean removes the cluster from the machine. It stops pods and units, deletes mounts, interfaces, firewall rules,
// cgroups and files, and restores what Slipway overwrote. Kernel modules stay loaded. etcd's data, and its snapshots and
// archives in the machine's state directory, are moved aside unless c.Purge is set.
//
// It locks the machine. The inventory is deleted only after everything else has succeeded, so a failed call can be
// repeated. A machine that is in no cluster loses only the content of Slipway's home.
func Clean(ctx context.Context, m machine.Machine, c node.CleanRequest) error {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	inv, err := inventory.Read(m)
	if err != nil {
		return err
	}
	if err := inv.Owner().Admit(c.Owner); err != nil {
		return err
	}
	if c.Purge {
		if err := purgeBackups(ctx, m, inv.Cluster, c.LastKey); err != nil { // it must not keep the cluster on the machine
			m.Emit(event.Event{Kind: event.Warning, Subject: "backups", Message: "are not deleted: " + err.Error()})
		}
	}
	if inv.Cluster != "" || len(inv.Entries) > 0 || c.Force {
		if inv.Found == nil {
			inv.Found = &inventory.Baseline{}
		}
		if err := tearDown(ctx, m, inv, c); err != nil {
			return err
		}
		// The inventory must not go before the files that it lists.
		if err := syncPlaces(m, inventory.ClusterPaths()...); err != nil {
			return err
		}
	}
	if _, err := os.Stat(m.Path(node.KubeadmBackupDir(inv.Cluster))); inv.Cluster != "" && err == nil {
		m.Emit(event.Event{
			Kind: event.Warning, Subject: "files of kubeadm",
			Message: "are kept in " + node.KubeadmBackupDir(inv.Cluster) + ": delete them when the cluster is not wanted any more",
		})
	}
	if !c.Purge {
		if err := moveCopiesAside(m); err != nil {
			return fmt.Errorf("move snapshots and backups aside: %w", err)
		}
	}
	if err := removeHome(m); err != nil {
		return err
	}
	if err := syncPlaces(m, layout.Home); err != nil {
		return err
	}
	if err := removeFallbackAgents(m); err != nil {
		return err
	}
	if c.Binary != "" {
		return durable.Remove(m.Path(c.Binary))
	}
	return nil
}

// tearDown stops everything that runs, and then deletes the files that it ran from.
func tearDown(ctx context.Context, m machine.Machine, inv *inventory.Inventory, c node.CleanRequest) error {
	p := resource.NewPass(m, inv, node.State{})
	// Pods come back while the units run, and files are in use while pods do.
	if err := step(p, "units", func() error {
		return releaseAll(ctx, p, func(e *inventory.Entry) bool { return e.ID.Kind() == node.KindUnit })
	}); err != nil {
		return err
	}
	if err := step(p, "pods", func() error { return pods.KillAll(ctx, m) }); err != nil {
		return err
	}
	if err := step(p, "mounts", func() error { return unmountAll(p) }); err != nil {
		return err
	}
	if err := mountDataDirectory(ctx, p); err != nil {
		return fmt.Errorf("mount the data directory: %w", err)
	}
	err := errors.Join(
		step(p, "interfaces", func() error { return removeLinks(m, inv.Found.Links, c.Addresses) }),
		step(p, "packet filter", func() error { return removeRules(ctx, m) }),
		step(p, "IP sets", func() error { return removeSets(ctx, m) }),
		step(p, "cgroups", func() error { return removeCgroups(ctx, m) }),
		step(p, "drills", func() error { return fault.FreeDiskIfFilled(ctx, m) }), // moving etcd's data may take some room
	)
	// The steps that follow delete files, so etcd's data must be safe first.
	if unsafe := step(p, "etcd data", func() error {
		if err := etcddata.MoveAside(m, inv.Owner(), c.Purge); err != nil {
			return err
		}
		return etcddata.ChownAsideToRoot(m)
	}); unsafe != nil {
		return errors.Join(err, unsafe)
	}
	return errors.Join(err,
		step(p, "files", func() error {
			// The next call finds these keys only while the inventory lists their sources.
			if err := removeGeneratedCredentials(p); err != nil {
				return err
			}
			return releaseAll(ctx, p, func(e *inventory.Entry) bool {
				return !slices.Contains([]node.ResourceKind{node.KindUnit, node.KindImage, node.KindMount}, e.ID.Kind()) &&
					!isMountSource(inv, e)
			})
		}),
		step(p, "data", func() error {
			if err := removeBindMounts(ctx, p); err != nil {
				return err
			}
			return removePlaces(p)
		}),
		// Directories that held the data, and kernel parameters that were set behind our back.
		step(p, "directories", func() error {
			return releaseAll(ctx, p, func(e *inventory.Entry) bool { return e.ID.Kind() == node.KindDir })
		}),
		step(p, "kernel parameters", func() error { return restoreSysctls(p) }),
		step(p, "systemd", func() error { return restoreUnits(ctx, p) }),
	)
}

// step runs do, and emits an event if it succeeds. An error has the step's name.
func step(p *resource.Pass, name string, do func() error) error {
	if err := do(); err != nil {
		return fmt.Errorf("clean %s: %w", name, err)
	}
	p.Emit(event.Event{Kind: event.Changed, Minor: true, Subject: name, Message: "cleaned"})
	return nil
}

// releaseAll releases the entries that pick says, last made first.
func releaseAll(ctx context.Context, p *resource.Pass, pick func(*inventory.Entry) bool) error {
	var errs []error
	for _, e := range slices.Backward(p.Inventory.Entries) {
		if !pick(e) {
			continue
		}
		if _, err := p.Remove(ctx, e); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", e.ID, err))
		}
	}
	return errors.Join(errs...)
}

func restoreSysctls(p *resource.Pass) error {
	var errs []error
	for key, was := range p.Inventory.Found.Sysctls {
		got, err := kernel.ReadParameter(p.Machine, key)
		if err != nil || got == was {
			continue // gone with its module or interface
		}
		if err := kernel.WriteParameter(p.Machine, key, was); err != nil && !errors.Is(err, os.ErrPermission) {
			errs = append(errs, fmt.Errorf("set %s back to %s: %w", key, was, err))
		}
	}
	return errors.Join(errs...)
}

// restoreUnits makes systemd forget our unit files, and starts what ran before under the same names.
func restoreUnits(ctx context.Context, p *resource.Pass) error {
	var again []string
	ours := false
	for _, e := range p.Inventory.Entries {
		ours = ours || e.ID.Kind() == node.KindUnit
		if e.ID.Kind() == node.KindUnit && strings.Contains(e.Before, "active") {
			again = append(again, e.ID.Name())
		}
	}
	if !ours {
		return nil
	}
	if err := p.ReloadUnits(ctx); err != nil || len(again) == 0 {
		return err
	}
	_, err := machine.Output(ctx, nil, append([]string{"systemctl", "start", "--"}, again...)...)
	return err
}

// syncPlaces makes the removal of places, or of their content, survive a power cut. It syncs each place that still
// exists, and the nearest parent of each other one.
func syncPlaces(m machine.Machine, places ...string) error {
	for _, place := range places {
		path := m.Path(place)
		err := durable.SyncDir(path)
		for errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) {
			path = filepath.Dir(path)
			err = durable.SyncDir(path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
