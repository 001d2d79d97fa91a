package manifests

import (
	"context"
	"maps"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/kube"
)

// dispute is an object that apply overwrites or deletes, although another tool has applied it. Only the operator can
// tell a tool that was meant to take over from a tenant who poses as one.
type dispute struct {
	object *unstructured.Unstructured
	what   string // what happens to it, and who has applied it
}

// overwrittenTools returns the other tools whose values the change to the declared object o may overwrite. There are
// none where o may be handed over.
func (own *ownership) overwrittenTools(
	ctx context.Context, client *kube.Client, o *unstructured.Unstructured, c kube.Change,
) ([]string, error) {
	if own.trusts(o) || c.Create {
		return nil, nil
	}
	if len(c.ConflictingManagers) > 0 {
		return c.ConflictingManagers, nil
	}
	live, err := client.Get(ctx, o)
	switch {
	case apierrors.IsNotFound(err) || err != nil && refusal(err) != "" && c.After == "":
		// the plan already warns of the refusal
		return nil, nil
	case err != nil:
		return nil, err
	case c.After != "" && slices.Contains(kube.Appliers(live), kube.ManifestFieldManager): // the API has found no conflict
		return nil, nil
	}
	return kube.OtherAppliers(live), nil
}

// Disputes lists the objects that an apply overwrites or deletes although another tool has applied them.
type Disputes []dispute

// Risks returns a risk for each namespace in which apply overwrites or deletes objects that another tool has applied.
// It names the objects, the tools, and the command that hands the objects over.
func (all Disputes) Risks() (risks []string) {
	objects, remedies := map[string][]string{}, map[string]string{}
	for _, d := range all {
		namespace := d.object.GetNamespace()
		objects[namespace] = append(objects[namespace], sanitize.Line(kube.ID(d.object)+" is "+d.what))
		remedies[namespace] = handOverRemedy(d.object)
	}
	for _, namespace := range slices.Sorted(maps.Keys(objects)) {
		risks = append(risks, strings.Join(objects[namespace], "; ")+". "+remedies[namespace])
	}
	return risks
}
