package install

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/kube"
)

// RequireCRDs returns an error if the address pools need a CRD that neither the bundle nor the cluster has. Bundles of
// format 2 have none. client is nil for a cluster that does not exist yet. RequireCRDs changes nothing.
func RequireCRDs(ctx context.Context, f *fleet.Fleet, in *components.Input, client *kube.Client) error {
	for _, crd := range in.UnbundledCRDs() {
		if client != nil {
			live, err := client.Get(ctx, crd)
			if err != nil && !apierrors.IsNotFound(err) {
				return fmt.Errorf("read %s: %w", kube.ID(crd), err)
			}
			if live != nil && live.GetDeletionTimestamp() == nil &&
				labels.SelectorFromSet(crd.GetLabels()).Matches(labels.Set(live.GetLabels())) {
				continue
			}
		}
		return fmt.Errorf("address_pool needs %s. Slipway has not installed it in this cluster, "+
			"and the bundle %s is too old to hold it. "+
			"Get a newer bundle, or build one: slipway bundle build --kubernetes %s --arch %s", kube.ID(crd), f.Bundle.Path(),
			f.Bundle.Manifest().Kubernetes, f.Bundle.Manifest().Arch)
	}
	return nil
}
