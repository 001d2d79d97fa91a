package components

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/templates"
)

// runtimeDomain returns the SELinux domain in which containerd and the kubelet run on the named node, or "" if its
// machine has no container policy. The units name the domain, because a policy labels only the paths of its
// distribution's packages, and because the kubelet and kubectl are one file.
func (in *Input) runtimeDomain(name string) string { return in.Facts[name].Security.RuntimeDomain }

// selinuxModule adds to the reference policy what Red Hat's has already.
func (in *Input) selinuxModule(n config.Node) ([]node.Resource, error) {
	if in.runtimeDomain(n.Name) != node.ReferenceRuntimeDomain {
		return nil, nil
	}
	cil, err := templates.Render("slipway.cil", nil)
	return []node.Resource{{SELinuxModule: &node.SELinuxModule{Name: "slipway", CIL: string(cil)}}}, err
}

// agentCommand returns how a systemd unit on n starts Slipway. Red Hat's policy does not let systemd execute a file in
// /var/lib, but env runs in a domain that may.
func (in *Input) agentCommand(n config.Node) string {
	if in.Facts[n.Name].Security.SELinux {
		return "/usr/bin/env " + in.ProgramPath
	}
	return in.ProgramPath
}

// hostPathDomain is the SELinux domain of a pod that uses files of the machine. It adds no Linux capability. The other
// way, to label the files for containers, would open the cluster's keys to every container that escapes.
func hostPathDomain() *corev1.SELinuxOptions { return &corev1.SELinuxOptions{Type: "spc_t"} }

// hostPathSecurity returns the security context of a pod that uses files of any machine. It does not depend on the
// facts, because no command sees all machines. A machine without SELinux ignores it.
func hostPathSecurity() *corev1.PodSecurityContext {
	return &corev1.PodSecurityContext{SELinuxOptions: hostPathDomain()}
}
