package converge

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/resource"
	"github.com/slipway/slipway/pki"
)

// lastPath returns the path of the last complete state that was converged, which [Revert] returns to. The file holds
// secrets.
func lastPath(m machine.Machine) string { return m.Path(node.LastStateFile) }

// commitState records s as the last complete state, and deletes what was kept for a revert.
func commitState(m machine.Machine, s node.State) error {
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
	keyring, err := os.ReadFile(m.Path(pki.KeyringPath))
	if err == nil {
		s = s.WithFile(node.File{Path: pki.KeyringPath, Mode: 0o600, Content: keyring, Secret: true})
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return Converge(ctx, m, s)
}
