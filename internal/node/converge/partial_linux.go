package converge

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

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
