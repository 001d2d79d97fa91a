package facts

import (
	"os/exec"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/selinux"
)

func gatherSecurityModules(m machine.Machine) (s node.SecurityModules, err error) {
	// The same conditions as in containerd's pkg/apparmor.
	s.NoAppArmorParser = m.FirstLine("/sys/module/apparmor/parameters/enabled") == "Y" &&
		m.Exists("/sys/kernel/security/apparmor") && container(m) == "" && !m.Exists("/sbin/apparmor_parser")
	if !selinux.IsEnabled(m) {
		return s, nil
	}
	s.SELinux, s.Enforcing = true, selinux.IsEnforcing(m)
	if s.RuntimeDomain, err = selinux.FindRuntimeDomain(m); err != nil {
		return s, err
	}
	tools := []string{"matchpathcon"}
	if s.RuntimeDomain == node.ReferenceRuntimeDomain {
		tools = append(tools, "semodule")
	}
	for _, name := range tools {
		if _, err := exec.LookPath(name); err != nil {
			s.MissingTools = append(s.MissingTools, name)
		}
	}
	return s, nil
}
