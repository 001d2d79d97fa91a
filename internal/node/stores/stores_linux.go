package stores

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// Own stands for Slipway itself, in place of the name of a unit.
const Own = ""

// store is the state of one program.
type store struct {
	unit string
	find func(context.Context, machine.Machine) ([]node.Damage, error)
	// moveAside makes room for a new store. Until it has succeeded, find still reports the damage.
	moveAside func(context.Context, machine.Machine, []node.Damage) error
}

func all() []store {
	return []store{
		{layout.ContainerdService, findInContainerd, moveContainerdAside},
		{layout.KubeletService, findInKubelet, moveFilesAside},
		{Own, findInOwn, moveOwnAside},
	}
}

// Find returns the damaged files of a systemd unit, or of [Own]. It changes nothing.
func Find(ctx context.Context, m machine.Machine, unit string) ([]node.Damage, error) {
	for _, s := range all() {
		if s.unit == unit {
			found, err := s.find(ctx, m)
			for i := range found {
				found[i].Unit = unit
			}
			return found, err
		}
	}
	return nil, nil
}

// FindAll is [Find] for all programs. It returns nothing on a machine that Slipway does not manage.
func FindAll(ctx context.Context, m machine.Machine) (found []node.Damage, failed error) {
	if !m.Exists(node.InventoryFile) {
		return nil, nil
	}
	for _, s := range all() {
		more, err := Find(ctx, m, s.unit)
		found, failed = append(found, more...), errors.Join(failed, err)
	}
	return found, failed
}

// MoveAside renames what one call of [Find] has returned, and the files that are of no use without it. The caller must
// hold the machine's lock, and must have stopped the unit. After an interruption, call both again.
func MoveAside(ctx context.Context, m machine.Machine, found []node.Damage) error {
	for _, s := range all() {
		if len(found) > 0 && s.unit == found[0].Unit {
			return s.moveAside(ctx, m, found)
		}
	}
	return nil
}

// findBrokenJSON returns the files that match one of the patterns, and are not JSON. Their programs replace them
// atomically, so none is ever seen half written.
func findBrokenJSON(m machine.Machine, patterns ...string) (found []node.Damage, err error) {
	for _, pattern := range patterns {
		paths, err := filepath.Glob(m.Path(pattern))
		if err != nil {
			return nil, err
		}
		for _, path := range paths {
			text, err := os.ReadFile(path)
			d := node.Damage{Path: strings.TrimPrefix(path, m.Root), Why: "it is not JSON"}
			switch {
			case errors.Is(err, fs.ErrNotExist), json.Valid(text):
				continue
			case err != nil:
				d.Why = err.Error()
			case len(text) == 0:
				d.Why = "the file is empty"
			}
			found = append(found, d)
		}
	}
	return found, nil
}

func moveFilesAside(_ context.Context, m machine.Machine, found []node.Damage) error {
	for _, d := range found {
		if err := setAside(m, d.Path, durable.Rename); err != nil {
			return err
		}
	}
	return nil
}

// setAside gives path a name beside it that no program reads, by a rename or a link. A missing path is no error.
func setAside(m machine.Machine, path string, name func(from, to string) error) error {
	to := path + ".damaged-" + time.Now().UTC().Format("20060102T150405.000Z")
	if err := name(m.Path(path), m.Path(to)); err != nil {
		return machine.Ignore(fs.ErrNotExist, err)
	}
	m.Emit(event.Event{Kind: event.Warning, Subject: path, Message: "moved to " + to + ": delete it when the node works again"})
	return nil
}
