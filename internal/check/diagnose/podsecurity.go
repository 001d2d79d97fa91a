package diagnose

import (
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/base/sanitize"
)

const enforceLabel = "pod-security.kubernetes.io/enforce"

// UnlabelledNamespaces returns the namespaces without a Pod Security label, to which the cluster's default level
// applies. It leaves out "kube-*" and terminating namespaces.
func UnlabelledNamespaces(e *Evidence) (names []string) {
	for _, n := range e.Namespaces.Items {
		if n.Labels[enforceLabel] == "" && !strings.HasPrefix(n.Name, "kube-") && n.Status.Phase != corev1.NamespaceTerminating {
			names = append(names, n.Name)
		}
	}
	return names
}

// checkPodSecurity warns if the cluster enforces no level by default.
func checkPodSecurity(e *Evidence) []*finding {
	if !e.AcceptsHostPath {
		return nil
	}
	return []*finding{advice(remark.of(""), "no Pod Security level is enforced, so a user who may create a pod can read the cluster's keys").
		seen("namespaces without a level: "+strings.Join(sanitize.Lines(UnlabelledNamespaces(e), 10), ", ")).
		fix(`write pod_security { enforce = "baseline" } in the cluster file; a namespace opts out with the label %s=privileged`, enforceLabel)}
}
