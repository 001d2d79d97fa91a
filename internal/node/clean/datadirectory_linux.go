package clean

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/resource"
)

// dataMounts returns the bind mounts from the node's data directory.
func dataMounts(inv *inventory.Inventory) (out []node.Mount) {
	for _, e := range inv.Entries {
		if e.ID.Kind() == node.KindMount && e.Made && e.Source != e.ID.Name() {
			out = append(out, node.Mount{Path: e.ID.Name(), Source: e.Source})
		}
	}
	return out
}

// mountDataDirectory makes the bind mounts that are missing, so that the later steps find the data at its usual paths.
// It warns of data whose disk is not mounted.
func mountDataDirectory(ctx context.Context, p *resource.Pass) error {
	for _, b := range dataMounts(p.Inventory) {
		if !resource.IsMarkedSource(p.Machine, p.Inventory, b.Source) {
			p.Emit(event.Event{
				Kind: event.Warning, Subject: b.Source,
				Message: "is missing or lacks this node's mark, and is left alone: if its disk is not mounted, the cluster's data stays on that disk",
			})
			continue
		}
		if err := durable.MkdirAll(p.Path(b.Path), 0o755); err != nil {
			return err
		}
		if err := resource.BindMount(ctx, p.Machine, b); err != nil {
			return err
		}
	}
	return nil
}

// removeBindMounts empties the cluster's directories in the data directory, and undoes all bind mounts. etcd's data
// must have been moved aside; it stays on its disk.
func removeBindMounts(ctx context.Context, p *resource.Pass) error {
	for _, b := range dataMounts(p.Inventory) {
		if !resource.IsMarkedSource(p.Machine, p.Inventory, b.Source) {
			continue
		}
		if !slices.Contains(keptInSource(p, b), machine.Resolve(p.Path(b.Path))) {
			if err := removePlace(p, b.Path, inventory.Empty); err != nil {
				return err
			}
		}
		// The user etcd is gone, and another user may get its ID.
		if err := os.Chown(p.Path(b.Source), os.Getuid(), os.Getgid()); err != nil {
			return err
		}
		if err := durable.SyncDir(p.Path(b.Source)); err != nil {
			return err
		}
		if err := durable.Remove(p.Path(layout.DataMark(b.Source))); err != nil {
			return err
		}
		if inventory.PathState(p.Machine, b.Source) == inventory.Used {
			p.Emit(event.Event{Kind: event.Warning, Subject: b.Path, Message: "is unmounted: what was kept of it is in " + b.Source})
		}
	}
	return releaseAll(ctx, p, func(e *inventory.Entry) bool { return e.ID.Kind() == node.KindMount })
}

// keptInSource returns the [outlivingDirs] that lie in the source of b, by their paths below the mount.
func keptInSource(p *resource.Pass, b node.Mount) (out []string) {
	source := machine.Resolve(p.Path(b.Source))
	for _, dir := range outlivingDirs(p) {
		if machine.Within(dir, source) {
			out = append(out, machine.Resolve(p.Path(b.Path))+strings.TrimPrefix(dir, source))
		}
	}
	return out
}

// isMountSource reports whether e is the directory that a bind mount shows. It must stay while it is mounted.
func isMountSource(inv *inventory.Inventory, e *inventory.Entry) bool {
	return slices.ContainsFunc(dataMounts(inv), func(b node.Mount) bool { return e.ID == node.KindDir.ID(b.Source) })
}
