// Package selinux asks the machine's SELinux policy for domains and labels, and manages the labels of files and the
// modules of the policy.
package selinux

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// contextFile accepts a write if it is a context that the policy has.
const contextFile = "/sys/fs/selinux/context"

// IsEnabled reports whether SELinux has a policy. It is false in a container, whose selinuxfs is read-only.
func IsEnabled(m machine.Machine) bool {
	return unix.Access(m.Path(contextFile), unix.W_OK) == nil && currentContext(m) != "kernel"
}

// currentContext returns the context of this process. It is "kernel" until a policy is loaded.
func currentContext(m machine.Machine) string {
	return strings.TrimRight(m.FirstLine("/proc/self/attr/current"), "\x00")
}

// IsEnforcing reports whether SELinux denies what its policy does not allow.
func IsEnforcing(m machine.Machine) bool { return m.FirstLine("/sys/fs/selinux/enforce") == "1" }

// FindRuntimeDomain returns the policy's domain for a container runtime, or "" if the policy knows no containers.
func FindRuntimeDomain(m machine.Machine) (string, error) {
	if found, err := hasDomain(m, "spc_t"); err != nil || !found {
		return "", err
	}
	for _, domain := range []string{node.RedHatRuntimeDomain, node.ReferenceRuntimeDomain} {
		if found, err := hasDomain(m, domain); err != nil || found {
			return domain, err
		}
	}
	return "", nil
}

// hasDomain reports whether a system service can run in the domain.
func hasDomain(m machine.Machine, domain string) (bool, error) {
	f, err := os.OpenFile(m.Path(contextFile), os.O_RDWR, 0)
	if err == nil {
		_, err = f.WriteString("system_u:system_r:" + domain + ":s0")
		err = errors.Join(err, f.Close())
	}
	if err != nil && !errors.Is(err, unix.EINVAL) {
		return false, fmt.Errorf("ask SELinux for the domain %s: %w", domain, err)
	}
	return err == nil, nil
}
