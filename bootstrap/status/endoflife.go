package status

import (
	"fmt"

	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// endOfLife returns a notice if the oldest version of Kubernetes in the cluster has reached its end of life, and otherwise "".
// The nodes count as well as the file, which may already name the next version.
func endOfLife(known kubeversion.List, s *status.Status) string {
	oldest := s.Kubernetes
	for _, n := range s.Nodes {
		if kubeversion.Older(n.Version, oldest) {
			oldest = n.Version
		}
	}
	minor, _ := known.Find(oldest)
	next, ok := known.Next(oldest)
	if !minor.EndOfLife || !ok {
		return ""
	}
	return fmt.Sprintf("Kubernetes %s has reached its end of life and gets no more security fixes. Upgrade to %s.",
		minor.Name(), next.Newest)
}
