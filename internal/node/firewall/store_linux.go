package firewall

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// lock keeps an apply and the firewall service from changing the rules at the same time. There is nothing to lock
// before the first [Apply].
func lock(m machine.Machine) (unlock func(), err error) {
	f, err := os.Open(m.Path(dir))
	if err != nil {
		return func() {}, machine.Ignore(fs.ErrNotExist, err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", dir, err), f.Close())
	}
	return func() { _ = f.Close() }, nil // nothing was written
}

func path(m machine.Machine, name string) string { return m.Path(dir, name+".json") }

// read decodes a saved file into value. It leaves value as it is if there is no such file.
func read(m machine.Machine, name string, value any) error {
	text, err := os.ReadFile(path(m, name))
	if err != nil {
		return machine.Ignore(fs.ErrNotExist, err)
	}
	if err := json.Unmarshal(text, value); err != nil {
		return fmt.Errorf("%s is damaged: %w; delete it, and run this again", path(m, name), err)
	}
	return nil
}

func write(m machine.Machine, name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return durable.WriteFile(path(m, name), text, 0o600)
}

// readMembers returns the content of [membersFile], and never nil. A damaged file counts as empty: it is a cache, and
// must not keep the rules for the declared machines from being loaded.
func readMembers(m machine.Machine) node.AddressGroups {
	var members node.AddressGroups
	if read(m, membersFile, &members) != nil || members == nil {
		return node.AddressGroups{}
	}
	return members
}
