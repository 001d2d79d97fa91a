package declaration

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// GuardJoin returns an error if the kubelet of a control plane other than self is older than c.Kubernetes. An upgrade
// is then in progress, and the joining node self would be newer than that control plane.
func GuardJoin(ctx context.Context, client kubernetes.Interface, c *config.Cluster, self string) error {
	var behind []string
	for _, n := range c.ControlPlanes() {
		live, err := client.CoreV1().Nodes().Get(ctx, n.Name, metav1.GetOptions{})
		if n.Name == self || apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("ask for the version of %s: %w", n.Name, err)
		}
		if kubeversion.Older(live.Status.NodeInfo.KubeletVersion, c.Kubernetes) {
			behind = append(behind, n.Name)
		}
	}
	if len(behind) == 0 {
		return nil
	}
	slices.Sort(behind)
	return fleet.UnfitError(self, fmt.Sprintf("the cluster is on its way to Kubernetes %s, and of its control planes %s are not there yet", c.Kubernetes, fleet.JoinWithAnd(behind)),
		"slipway upgrade node on those first; then join, with the bundle of "+c.Kubernetes)
}
