package clean

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/event"
	"github.com/slipway/slipway/internal/layout"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/resource"
)

// removePlaces empties what the cluster has filled, unless somebody had used it before.
func removePlaces(p *resource.Pass) error {
	mounts, err := mounts(p.Machine)
	if err != nil {
		return err
	}
	var errs []error
	for _, place := range inventory.Places() {
		was := p.Inventory.Found.Places[place]
		if place == "/run/netns" { // anybody may have come to keep network namespaces there meanwhile
			errs = append(errs, removeOurs(p, place))
			if was != inventory.Used && was != inventory.Empty {
				err := machine.Ignore(unix.ENOTEMPTY, machine.Ignore(os.ErrNotExist, os.Remove(p.Path(place))))
				errs = append(errs, machine.Ignore(unix.EBUSY, err)) // iproute2 mounts it over itself
			}
			continue
		}
		if was == inventory.Used {
			if inventory.PlaceState(p.Machine, place) == inventory.Used {
				p.Emit(event.Event{Kind: event.Warning, Subject: place, Message: "was there before Slipway: left, except for Slipway's own files"})
			}
			errs = append(errs, removeOurs(p, place))
			continue
		}
		errs = append(errs, removePlace(p, place, was, mounts))
	}
	return errors.Join(errs...)
}

// removeOurs removes what bears our names in a place that others use, too.
func removeOurs(p *resource.Pass, place string) error {
	var errs []error
	for _, pattern := range []string{"*slipway*", "net.d/*slipway*", "bin/*slipway*", "cni-*"} {
		found, err := filepath.Glob(p.Path(place, pattern))
		errs = append(errs, err)
		for _, path := range found {
			errs = append(errs, os.RemoveAll(path))
		}
	}
	return errors.Join(errs...)
}

// removePlace never goes below a mount: behind one may lie anybody's data.
func removePlace(p *resource.Pass, place, was string, mounts []string) error {
	path := p.Path(place)
	for _, m := range mounts {
		if strings.HasPrefix(m, place+"/") {
			return fmt.Errorf("%s is still mounted: unmount it and run this again", m)
		}
	}
	if was == inventory.Empty || slices.Contains(mounts, place) || place == layout.Etcd {
		return emptyPlace(p, place, was)
	}
	return os.RemoveAll(path)
}

// emptyPlace keeps the directory itself where it was there before or is a mount, and in it what
// etcddata.PutAside has moved.
func emptyPlace(p *resource.Pass, place, was string) error {
	list, err := os.ReadDir(p.Path(place))
	if err != nil {
		return machine.Ignore(os.ErrNotExist, err)
	}
	var errs []error
	for _, e := range list {
		if place == layout.Etcd && strings.HasPrefix(e.Name(), etcddata.AsidePrefix) {
			was = inventory.Used
			continue
		}
		errs = append(errs, os.RemoveAll(p.Path(place, e.Name())))
	}
	if was != inventory.Empty && was != inventory.Used {
		errs = append(errs, machine.Ignore(unix.EBUSY, os.Remove(p.Path(place))))
	}
	return errors.Join(errs...)
}
