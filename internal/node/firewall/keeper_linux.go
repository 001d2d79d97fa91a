package firewall

import (
	"slices"
	"time"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/kernel"
	"github.com/slipway/slipway/internal/node/machine"
)

// Keeper keeps [node.RestrictTable] loaded. The zero value is ready for use, by one goroutine.
type Keeper struct {
	loaded     *table
	loadedAt   time.Time
	generation uint32 // of the kernel's rules, before they were last seen to have loaded
}

// rebuildInterval is how long the table can lag behind the machine's routes. See [withRoutes].
const rebuildInterval = time.Minute

// Restore loads the table again if it was applied, and a reboot or another program has removed or changed it. It is
// cheap enough to be called each second: it reads the table only if any rule on the machine has changed.
func (k *Keeper) Restore(m machine.Machine) error {
	generation, err := kernel.NftablesGeneration()
	if err != nil {
		return err
	}
	isLoaded := k.loaded != nil && time.Since(k.loadedAt) < rebuildInterval
	if isLoaded && generation != k.generation {
		if isLoaded, err = k.loaded.isLoaded(m); err != nil {
			return err
		}
	}
	if !isLoaded {
		k.loaded, err = restore(m)
		k.loadedAt = time.Now()
	}
	k.generation = generation
	return err
}

// restore loads the saved table, and returns it. If there is none, it changes nothing and returns an empty one.
func restore(m machine.Machine) (*table, error) {
	unlock, err := lock(m)
	if err != nil {
		return nil, err
	}
	defer unlock()
	var f node.Firewall
	if !slices.Contains(applied(m), node.RestrictTable) {
		return newTable(f), nil
	}
	if err := read(m, string(node.RestrictTable), &f); err != nil {
		return nil, err
	}
	return loadTable(m, withMembers(f, readMembers(m)))
}
