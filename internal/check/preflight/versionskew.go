package preflight

import (
	"fmt"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

// UpgradeObstacle returns why a cluster cannot be upgraded from one Kubernetes version to another in one step, and what to do
// instead. It returns "" if the upgrade is allowed. An upgrade may neither skip a minor version nor go to a lower
// version.
// https://kubernetes.io/releases/version-skew-policy/
func UpgradeObstacle(from, to string) string {
	switch {
	case kubeversion.MinorOf(from) == "":
		return fmt.Sprintf("The version that was applied, %q, cannot be read.", from)
	case kubeversion.MinorOf(to) == "":
		return fmt.Sprintf("The version %q cannot be read.", to)
	case kubeversion.MinorsBetween(from, to) > 1:
		remedy := "This Slipway does not know the version between: use an older one first."
		if next, known := kubeversion.Known().Next(from); known {
			remedy = fmt.Sprintf("Write kubernetes = %q first, apply, and then go on.", next.Newest)
		}
		return fmt.Sprintf("A cluster goes up one minor version at a time: it runs %s, and the file says %s. %s", from, to, remedy)
	case kubeversion.Older(to, from):
		return fmt.Sprintf("The cluster runs %s, and an apply goes up only. Write kubernetes = %q; slipway rollback takes the last change of version back where what is stored by now allows it.", from, from)
	}
	return ""
}
