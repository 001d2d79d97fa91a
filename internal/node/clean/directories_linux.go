package clean

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/resource"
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

// removePlace deletes what is in a place, which may be a link or a mount point. It keeps what [etcddata.MoveAside] has
// moved and the [keptDirs]. The place itself goes if it was not there before, and is empty and no mount point now.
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
		if holdsAny(path, kept) || place == layout.Etcd && strings.HasPrefix(e.Name(), etcddata.AsidePrefix) {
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
