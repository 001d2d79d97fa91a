package charts

import (
	"context"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
)

// compareCRDs compares the objects in the chart's crds folders with the cluster. It sets ch.missingCRDs, and warns of
// those that differ. Nothing changes a CRD that exists: other releases and stored objects may depend on it.
func (ch *change) compareCRDs(ctx context.Context, client *kube.Client, r *release) error {
	var differing []string
	for _, crd := range ch.after.CRDs {
		changes, err := []kube.Change{{Create: true}}, error(nil)
		if client != nil {
			changes, err = client.Diff(ctx, []*unstructured.Unstructured{crd})
		}
		switch {
		case err != nil && !apierrors.IsInvalid(err):
			return err
		case err == nil && len(changes) == 0:
		case err == nil && changes[0].Create && ch.action != keep:
			ch.missingCRDs = append(ch.missingCRDs, crd)
		default:
			differing = append(differing, crd.GetName())
		}
	}
	if len(differing) == 0 {
		return nil
	}
	ref := r.Source
	if r.IsOCI() {
		ref += "@" + r.Digest
	}
	ch.warn("the CRDs in its crds folder differ from the cluster's, and Helm neither upgrades nor rolls back those: %s. "+
		"To apply them: slipway helm -f %s show crds '%s' | "+
		"slipway kubectl -f %[2]s apply --server-side --force-conflicts -f -",
		strings.Join(sanitize.Lines(differing, shownContents), ", "), r.At.Filename, ref)
	return nil
}

// createCRDs creates the missing CRDs, and waits until the API serves their kinds. Helm would create them only at an
// installation, and Helm 4 would then overwrite those that exist.
func (c *Charts) createCRDs(
	ctx context.Context, client *kube.Client, sink event.Sink, crds []*unstructured.Unstructured,
) error {
	if err := client.Apply(ctx, crds); err != nil {
		return err
	}
	ctx, cancel := c.fleet.WithTimeout(ctx)
	defer cancel()
	return wait.Wait(ctx, sink, wait.Condition{Name: "the API serves the chart's CRDs", Test: func(context.Context) error {
		client.ResetDiscovery()
		for _, crd := range crds {
			if !isCRD(crd) {
				continue
			}
			probe := &unstructured.Unstructured{}
			probe.SetGroupVersionKind(definedKind(crd).WithVersion(""))
			if served, err := client.DefaultNamespace(probe); err != nil {
				return err
			} else if !served {
				return fmt.Errorf("%s is not established yet", kube.ID(crd))
			}
		}
		return nil
	}})
}
