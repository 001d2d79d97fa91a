package lock

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// Claim stores an operation on the machine until [Release], which locks other operators out. It stores nothing on a
// machine of another cluster. If another operator's operation is stored, it returns that one, unless that has timed out
// or c.Break is set.
func Claim(ctx context.Context, m machine.Machine, c node.ClaimRequest) (out node.ClaimResult, err error) {
	release, err := lockFile(ctx, m, waitTimeout)
	if err != nil {
		return out, err
	}
	defer release()
	inv, err := inventory.Read(m)
	if err != nil || inv.Cluster != "" && inv.Cluster != c.Operation.Cluster {
		return out, err
	}
	was, err := ReadOperation(m)
	if err != nil {
		return out, err
	}
	if was != nil && was.Operator != c.Operation.Operator && !c.Break && !timedOut(m, was) {
		return node.ClaimResult{Other: was}, nil
	}
	if was != nil && was.Operator == c.Operation.Operator && was.Command == c.Operation.Command {
		c.Operation.Begun = was.Begun // it goes on
	}
	return node.ClaimResult{Granted: true}, writeOperation(m, c.Operation)
}

// timedOut reports whether o is an apply whose operator has stopped touching its file.
func timedOut(m machine.Machine, o *node.Operation) bool {
	info, err := os.Stat(m.Path(node.OperationFile))
	return o.Command == node.ApplyCommand && err == nil && time.Since(info.ModTime()).Abs() > node.ApplyTimeout
}

// Release deletes the stored operation if it belongs to the operator of o.
func Release(ctx context.Context, m machine.Machine, o node.Operation) error {
	release, err := lockFile(ctx, m, waitTimeout)
	if err != nil {
		return err
	}
	defer release()
	was, err := ReadOperation(m)
	if err != nil || was == nil || was.Operator != o.Operator {
		return err
	}
	return durable.Remove(m.Path(node.OperationFile))
}

// ReadOperation returns the operation that has claimed the machine, or nil if there is none.
func ReadOperation(m machine.Machine) (*node.Operation, error) {
	text, err := os.ReadFile(m.Path(node.OperationFile))
	if err != nil {
		return nil, machine.Ignore(fs.ErrNotExist, err)
	}
	return node.ParseOperation(text)
}

func writeOperation(m machine.Machine, o node.Operation) error {
	o.Claimed = true
	text, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return files.ReplacePrivate(m.Path(node.OperationFile), text)
}

// checkOperation returns an error if another operator has claimed the machine, or if this operator's claim is gone.
// Otherwise it updates the step of the stored operation.
func checkOperation(m machine.Machine) error {
	var o node.Operation
	if m.Operation != "" {
		if err := json.Unmarshal([]byte(m.Operation), &o); err != nil {
			return fmt.Errorf("read %s: %w", node.OperationVariable, err)
		}
	}
	was, err := ReadOperation(m)
	switch {
	case err != nil:
		return err
	case was == nil && o.Claimed, was != nil && was.Operator != o.Operator && o.Claimed:
		return errors.New("another operator has taken the cluster over since: nothing more was changed here. See how it stands with slipway status, and begin anew")
	case was == nil:
		return nil
	case was.Operator != o.Operator:
		return fmt.Errorf("%s: only that operator can change this machine until it is finished", was)
	case o.Step != was.Step:
		was.Step = o.Step
		return writeOperation(m, *was)
	}
	return nil
}
