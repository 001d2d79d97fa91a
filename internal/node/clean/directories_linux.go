package clean

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/apiaccess"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/resource"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// removePlaces empties the directories that the cluster has filled, unless they were in use before Slipway.
func removePlaces(p *resource.Pass) error {
	var errs []error
	for _, place := range inventory.ClusterPaths() {
		was := p.Inventory.Found.Places[place]
		if place == "/run/netns" { // anybody may have come to keep network namespaces there meanwhile
			errs = append(errs, removeOurs(p, place))
			if was != inventory.Used && was != inventory.Empty {
				err := machine.Ignore(unix.ENOTEMPTY, machine.Ignore(os.ErrNotExist, os.Remove(p.Path(place))))
				errs = append(errs, machine.Ignore(unix.EBUSY, err)) // iproute2 mounts it over itself
			}
			continue
		}
		if why := sharedBecause(p, place); why != "" {
			if inventory.PathState(p.Machine, place) == inventory.Used {
				p.Emit(event.Event{
					Kind: event.Warning, Subject: place, Message: why + ": left, except for Slipway's own files",
				})
			}
			errs = append(errs, removeOurs(p, place))
			continue
		}
		errs = append(errs, removePlace(p, place, was))
	}
	return errors.Join(errs...)
}

// sharedBecause says why a place may hold the data of others, or returns "" if all in it is the cluster's.
func sharedBecause(p *resource.Pass, place string) string {
	was, target := p.Inventory.Found.Places[place], machine.Resolve(p.Path(place))
	_, noLink := os.Readlink(p.Path(place))
	switch {
	case was == inventory.Used:
		return "was there before Slipway"
	case was == inventory.Absent && noLink == nil: // nobody knows what the target held before
		return "has become a link to " + target
	case place != layout.Etcd && slices.Contains(keptDirs(p), target):
		return "leads to " + target + ", which holds data that outlives the cluster"
	}
	return ""
}

// removeOurs removes the files with Slipway's names from a directory that others use too.
func removeOurs(p *resource.Pass, place string) error {
	var errs []error
	for _, pattern := range []string{"*slipway*", "net.d/*slipway*", "bin/*slipway*", "cni-*"} {
		found, err := filepath.Glob(p.Path(place, pattern))
		errs = append(errs, err)
		for _, path := range found {
			errs = append(errs, removeTree(p.Machine, path))
		}
	}
	return errors.Join(errs...)
}

// removePlace deletes what is in a place, which may be a link or a mount point. It keeps lost+found, what
// [etcddata.MoveAside] has moved, and the [keptDirs]. The place itself goes if it was not there before, and is empty and
// no mount point now.
func removePlace(p *resource.Pass, place, was string) error {
	dir, kept := machine.Resolve(p.Path(place)), keptDirs(p)
	list, err := os.ReadDir(dir)
	if errors.Is(err, unix.ENOTDIR) {
		return removeTree(p.Machine, p.Path(place))
	}
	if err != nil {
		return machine.Ignore(os.ErrNotExist, err)
	}
	var errs []error
	for _, e := range list {
		path := filepath.Join(dir, e.Name())
		if inventory.IsLostFound(e) || holdsAny(path, kept) ||
			place == layout.Etcd && strings.HasPrefix(e.Name(), etcddata.AsidePrefix) {
			continue
		}
		errs = append(errs, removeTree(p.Machine, path))
	}
	if was != inventory.Empty {
		_, err := files.RemoveEmptyDir(p.Path(place))
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// keptDirs returns etcd's directory and the [outlivingDirs], without links. A link or a bind mount from the data
// directory can put them into a place.
func keptDirs(p *resource.Pass) []string {
	kept := append(outlivingDirs(p), machine.Resolve(p.Path(layout.Etcd)))
	for _, b := range dataMounts(p.Inventory) {
		kept = append(kept, keptInSource(p, b)...)
	}
	return kept
}

// outlivingDirs returns the directories whose content outlives the cluster, without links: data that was moved aside,
// and those of the inventory outside of the places, such as for volumes and archives.
func outlivingDirs(p *resource.Pass) []string {
	kept := []string{machine.Resolve(p.Path(layout.Removed))}
	for _, e := range p.Inventory.Entries {
		dir := e.ID.Name()
		inPlace := slices.ContainsFunc(inventory.ClusterPaths(),
			func(place string) bool { return machine.Within(dir, place) })
		if e.ID.Kind() == node.KindDir && !inPlace && !isMountSource(p.Inventory, e) {
			kept = append(kept, machine.Resolve(p.Path(dir)))
		}
	}
	return kept
}

// holdsAny reports whether one of dirs is path or below it.
func holdsAny(path string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return machine.Within(dir, path) })
}

// removeHome deletes the blobs and all that Slipway knows of the machine. The home may be a mount point.
func removeHome(m machine.Machine) error {
	if err := removeTree(m, m.Blobs().Dir); err != nil {
		return err
	}
	home := m.Path(layout.Home)
	if info, err := os.Lstat(home); err != nil || !info.IsDir() {
		return removeTree(m, home)
	}
	list, err := os.ReadDir(home)
	for _, e := range list {
		err = errors.Join(err, removeTree(m, filepath.Join(home, e.Name())))
	}
	if err == nil {
		_, err = files.RemoveEmptyDir(home)
	}
	return err
}

// removeTree deletes path. Mounts in it are somebody else's, since those of pods are gone: they stay, with a warning.
func removeTree(m machine.Machine, path string) error {
	err := rmtree.RemoveAll(path)
	var mounted *rmtree.MountError
	if !errors.As(err, &mounted) {
		return err
	}
	for _, point := range mounted.Points {
		m.Emit(event.Event{Kind: event.Warning, Subject: point, Message: "is a mount point: left with its content"})
	}
	return nil
}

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

// moveCopiesAside saves the snapshots and archives of [layout.LocalState] in [layout.Removed], before Slipway's home is
// deleted. They may be the only copies from before the trouble for which the machine is cleaned.
func moveCopiesAside(m machine.Machine) error {
	now := time.Now().UTC().Format("20060102T150405Z")
	for _, folder := range []string{"snapshots", "backups"} {
		from, to := m.Path(layout.LocalState, folder), m.Path(layout.Removed, now, folder)
		list, err := os.ReadDir(from)
		if err := machine.Ignore(fs.ErrNotExist, err); err != nil {
			return err
		}
		if len(list) == 0 {
			continue
		}
		if err := durable.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			return err
		}
		if err = durable.Rename(from, to); errors.Is(err, unix.EXDEV) { // the home has a disk of its own
			err = copyTree(from, to)
		}
		if err != nil {
			return err
		}
		m.Emit(event.Event{Kind: event.Warning, Subject: folder, Message: "moved to " + to + ": delete them if nobody needs them"})
	}
	return nil
}

func copyTree(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		return files.Copy(filepath.Join(from, name), filepath.Join(to, name))
	})
}

// removeGeneratedCredentials deletes the files that the machine has derived from resources of its inventory: the API
// server's from the access list, and the kubelet's certificates from their seeds. They would otherwise stay in a
// directory that was in use before Slipway.
func removeGeneratedCredentials(p *resource.Pass) error {
	patterns := map[string][]string{
		access.ListPath:          apiaccess.GeneratedPaths(),
		pki.KubeletClientCurrent: {layout.KubeletPKI + "/kubelet-client-*.pem"},
		pki.KubeletServerCurrent: {layout.KubeletPKI + "/kubelet-server-*.pem"},
	}
	var errs []error
	for source, derived := range patterns {
		if e := p.Inventory.Entry(node.KindFile.ID(source)); e == nil || e.Saved { // the former files come back
			continue
		}
		for _, pattern := range derived {
			found, err := filepath.Glob(p.Path(pattern))
			errs = append(errs, err)
			for _, path := range found {
				errs = append(errs, durable.Remove(path))
			}
		}
	}
	return errors.Join(errs...)
}

// removeFallbackAgents deletes the slipway binaries and unfinished uploads in [layout.AgentFallbacks], and the
// directories if that leaves them empty.
func removeFallbackAgents(m machine.Machine) error {
	for _, dir := range layout.AgentFallbacks() {
		dir = m.Path(dir)
		if info, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) || err == nil && !info.IsDir() {
			continue
		}
		list, err := os.ReadDir(dir)
		for _, e := range list {
			if e.Type().IsRegular() && (strings.HasPrefix(e.Name(), "slipway-") || strings.HasPrefix(e.Name(), ".push.")) {
				err = errors.Join(err, durable.Remove(filepath.Join(dir, e.Name())))
			}
		}
		if err == nil {
			_, err = files.RemoveEmptyDir(dir)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
