package selinux

import (
	"bytes"
	"compress/bzip2"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node/machine"
)

// store is where semodule keeps each policy's modules.
const store = "/var/lib/selinux"

// ReadModule returns the source of a module that [InstallModule] has installed, or "" if there is none.
func ReadModule(m machine.Machine, name string) (string, error) {
	policy := strings.Trim(m.Field("/etc/selinux/config", "SELINUXTYPE="), `"`)
	text, err := os.ReadFile(m.Path(store, policy, "active/modules/400", name, "cil"))
	if err != nil {
		return "", machine.Ignore(fs.ErrNotExist, err)
	}
	if bytes.HasPrefix(text, []byte("BZh")) { // unless semanage.conf turns compression off
		text, err = io.ReadAll(bzip2.NewReader(bytes.NewReader(text)))
	}
	return string(text), err
}

// InstallModule installs or replaces a module, and loads the new policy. That takes some seconds.
func InstallModule(ctx context.Context, m machine.Machine, name, cil string) error {
	source := m.Path("/run", name+".cil") // semodule takes the module's name from the file's
	if err := durable.WriteFile(source, []byte(cil), 0o600); err != nil {
		return err
	}
	return errors.Join(runSemodule(ctx, m, "--install", source), durable.Remove(source))
}

// RemoveModule removes a module if it is installed, and loads the new policy.
func RemoveModule(ctx context.Context, m machine.Machine, name string) error {
	if cil, err := ReadModule(m, name); err != nil || cil == "" {
		return err
	}
	return runSemodule(ctx, m, "--remove", name)
}

// runSemodule runs semodule, and syncs the store and the policy that it has written. semodule stays in the
// caller's domain: Debian 13's policy does not let semodule's own domain label the store.
func runSemodule(ctx context.Context, m machine.Machine, args ...string) error {
	command := append([]string{"runcon", currentContext(m), "semodule"}, args...)
	if _, err := machine.Output(ctx, nil, command...); err != nil {
		return err
	}
	if err := durable.SyncFS(m.Path(store)); err != nil {
		return err
	}
	return durable.SyncFS(m.Path("/etc/selinux"))
}
