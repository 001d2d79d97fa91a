package charts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/helm"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/usermanifest"
)

// shownContents is how many objects are named as the contents of one CRD or namespace.
const shownContents = 20

// loss is an object whose deletion may destroy data.
type loss struct {
	key  string // kind and name; a plan may have guessed the namespace
	text string // names the object, and what is deleted with it
}

// without returns those of objects that others lacks.
func without(objects, others []*unstructured.Unstructured) []*unstructured.Unstructured {
	keys := byKey(others)
	return slices.DeleteFunc(slices.Clone(objects), func(o *unstructured.Unstructured) bool {
		return keys[usermanifest.Key(o)] != nil
	})
}

func byKey(objects []*unstructured.Unstructured) map[string]*unstructured.Unstructured {
	keys := map[string]*unstructured.Unstructured{}
	for _, o := range objects {
		keys[usermanifest.Key(o)] = o
	}
	return keys
}

func isCRD(o *unstructured.Unstructured) bool { return o.GetKind() == "CustomResourceDefinition" }

func definedKind(crd *unstructured.Unstructured) (kind schema.GroupKind) {
	kind.Group, _, _ = unstructured.NestedString(crd.Object, "spec", "group")
	kind.Kind, _, _ = unstructured.NestedString(crd.Object, "spec", "names", "kind")
	return kind
}

// LosesData reports whether a planned change, or its rollback, deletes objects that hold data. c may be nil.
func (c *Charts) LosesData() bool {
	return c != nil && slices.ContainsFunc(slices.Concat(c.declared, c.leaving), func(r *release) bool {
		return r.change != nil && r.isPending() && len(r.change.losses)+len(r.change.rollbackLosses) > 0
	})
}

// selectLive returns the live versions of those objects that exist, and for which wanted is true.
func selectLive(ctx context.Context, client *kube.Client, objects []*unstructured.Unstructured,
	wanted func(*unstructured.Unstructured) bool,
) (found []*unstructured.Unstructured, err error) {
	for _, o := range objects {
		if client == nil || o.GetName() == "" {
			continue
		}
		live, err := client.GetByName(ctx, o.GroupVersionKind().GroupKind(), o.GetNamespace(), o.GetName())
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", kube.ID(o), err)
		}
		if live != nil && wanted(live) {
			found = append(found, live)
		}
	}
	return found, nil
}

// describeLosses returns a loss for each of the deleted objects that holds data.
func describeLosses(ctx context.Context, client *kube.Client, deleted []*unstructured.Unstructured) (losses []loss, err error) {
	for _, o := range deleted {
		if !usermanifest.HoldsData(o) {
			continue
		}
		contents, err := listContents(ctx, client, o)
		if err != nil {
			return nil, fmt.Errorf("list what is deleted with %s: %w", kube.ID(o), err)
		}
		l := loss{key: o.GetKind() + " " + o.GetName(), text: sanitize.Line(kube.ID(o))}
		if len(contents) > 0 {
			l.text += " (with " + strings.Join(sanitize.Lines(contents, shownContents), ", ") + ")"
		}
		losses = append(losses, l)
	}
	return losses, nil
}

// describeScaleDowns returns a loss for each StatefulSet that has fewer replicas in after than in before, and that
// deletes the claims of the pods that it no longer needs.
func describeScaleDowns(before, after []*unstructured.Unstructured) (losses []loss) {
	replicas := func(o *unstructured.Unstructured) int64 {
		if n, found, _ := unstructured.NestedInt64(o.Object, "spec", "replicas"); found {
			return n
		}
		return 1
	}
	earlier := byKey(before)
	for _, o := range after {
		policy, _, _ := unstructured.NestedString(o.Object, "spec", "persistentVolumeClaimRetentionPolicy", "whenScaled")
		if old := earlier[usermanifest.Key(o)]; policy == "Delete" && old != nil && replicas(o) < replicas(old) {
			text := fmt.Sprintf("the claims of %s, as it shrinks from %d to %d replicas",
				sanitize.Line(kube.ID(o)), replicas(old), replicas(o))
			losses = append(losses, loss{key: fmt.Sprint("claims of ", o.GetName(), " beyond ", replicas(o)), text: text})
		}
	}
	return losses
}

// listContents names the custom objects of a CRD, and the claims of a namespace or of a StatefulSet.
func listContents(ctx context.Context, client *kube.Client, o *unstructured.Unstructured) (ids []string, err error) {
	kind := schema.GroupKind{Kind: "PersistentVolumeClaim"}
	belongs := func(*unstructured.Unstructured) bool { return true }
	switch o.GetKind() {
	case "CustomResourceDefinition":
		kind = definedKind(o)
	case "Namespace":
		ids = []string{"everything in it"}
		belongs = func(claim *unstructured.Unstructured) bool { return claim.GetNamespace() == o.GetName() }
	case "StatefulSet":
		ids = []string{"its claims"}
		belongs = func(claim *unstructured.Unstructured) bool {
			return slices.ContainsFunc(claim.GetOwnerReferences(), func(owner metav1.OwnerReference) bool {
				return owner.UID == o.GetUID()
			})
		}
	default:
		return nil, nil
	}
	all, err := client.List(ctx, kind, metav1.ListOptions{})
	for _, item := range all {
		if belongs(item) {
			ids = append(ids, kube.ID(item))
		}
	}
	return ids, err
}

// findLosses sets ch.deleted, ch.losses and ch.rollbackLosses.
func (ch *change) findLosses(ctx context.Context, client *kube.Client) error {
	if client == nil {
		return nil
	}
	var err error
	anyObject := func(*unstructured.Unstructured) bool { return true }
	switch removed := without(ch.before.Objects, ch.after.Objects); ch.action {
	case uninstall: // here Helm looks for its annotation in the manifest, and otherwise in the live object
		ch.deleted, err = selectLive(ctx, client, without(removed, ch.before.Kept), anyObject)
	case upgrade, rollback:
		ch.deleted, err = selectLive(ctx, client, removed, func(o *unstructured.Unstructured) bool { return !helm.IsKept(o) })
	}
	if err != nil {
		return err
	}
	// Helm deletes the object of a hook before or after it runs the hook, unless it is a CRD.
	isLost := func(o *unstructured.Unstructured) bool { return usermanifest.HoldsData(o) && !isCRD(o) }
	replaced, err := selectLive(ctx, client, ch.hooks(), isLost)
	if err != nil {
		return err
	}
	if ch.losses, err = describeLosses(ctx, client, slices.Concat(ch.deleted, replaced)); err != nil {
		return err
	}
	if ch.losses = append(ch.losses, describeScaleDowns(ch.before.Objects, ch.after.Objects)...); !ch.canRollBack() {
		return nil
	}
	if replaced, err = selectLive(ctx, client, ch.before.HooksOf(rollback.hookEvent()), isLost); err != nil {
		return err
	}
	added := slices.DeleteFunc(without(ch.after.Objects, ch.before.Objects), helm.IsKept)
	ch.rollbackLosses, err = describeLosses(ctx, client, slices.Concat(added, replaced))
	ch.rollbackLosses = append(ch.rollbackLosses, describeScaleDowns(ch.after.Objects, ch.before.Objects)...)
	return err
}

// consent is a risk that the operator must agree to. A release is compared again just before it changes, because
// earlier charts may have changed what it renders. The keys then show whether the operator has agreed to all of it.
type consent struct {
	text string
	keys []string
}

// consents returns the risks of the change itself.
func (ch *change) consents(r *release) (consents []consent) {
	if text := describeForeignWork(r, ch.history); text != "" {
		consents = append(consents, consent{text, []string{r.id() + " replaces"}})
	}
	if ch.action == uninstall {
		consents = append(consents, consent{"Release " + r.id() + " left the file, and is uninstalled", []string{r.id()}})
	}
	what := fmt.Sprintf("The %s of %s deletes these for good", ch.action, r.id())
	return append(consents, consentToLosses(r, what, ch.losses)...)
}

// rollbackConsents returns the risks of rolling back the upgrade if it fails.
func (ch *change) rollbackConsents(r *release) []consent {
	what := fmt.Sprintf("If the upgrade of %s fails, its rollback deletes these for good", r.id())
	return consentToLosses(r, what, ch.rollbackLosses)
}

func consentToLosses(r *release, what string, losses []loss) []consent {
	if len(losses) == 0 {
		return nil
	}
	var texts, keys []string
	for _, l := range losses {
		texts, keys = append(texts, l.text), append(keys, r.id()+" deletes "+l.key)
	}
	return []consent{{what + ": " + strings.Join(texts, ", "), keys}}
}

// unagreed returns the text of the first consent that the plan has not asked for, or "".
func (c *Charts) unagreed(consents []consent) string {
	for _, consent := range consents {
		if slices.ContainsFunc(consent.keys, func(key string) bool { return !c.agreed[key] }) {
			return consent.text
		}
	}
	return ""
}
