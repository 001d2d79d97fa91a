package charts

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/helm"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/usermanifest"
)

// Limits for what the Secrets in a release's namespace may claim.
const (
	maxForeignRevisions = 1_000_000 // beyond Slipway's last one; higher numbers are ignored
	maxForeignObjects   = 2000      // in one revision; each costs a request
)

func (r *release) store(client *kube.Client) helm.Store {
	return helm.Store{Client: client, Namespace: r.Namespace, Name: r.Name}
}

// readHistory sets ch.history to Slipway's revisions of r. It changes nothing in the cluster.
//
// If the Secrets in the release's namespace differ from those revisions, somebody has used helm, or has forged them.
// Nothing tells the two apart. So the history then ends with a stand-in for that work, which has none of its content.
func (ch *change) readHistory(ctx context.Context, client *kube.Client, r *release) (err error) {
	store := r.store(client)
	if ch.history, err = store.Read(ctx); err != nil {
		return err
	}
	copies, err := store.ReadCopies(ctx)
	if err != nil {
		return err
	}
	copies = slices.DeleteFunc(copies, func(c helm.Copy) bool { return c.Number > ch.revision()+maxForeignRevisions })
	if r.archive == nil && len(ch.history) == 0 {
		if len(copies) > 0 { // undelete has brought them back with the namespace
			ch.isForgotten = true
			ch.warn("it left the file, but stays installed, because Slipway has no revision of it. To uninstall it, " +
				"put its block back and apply, which adopts it. Then remove the block again")
		}
		return nil
	}
	if !hasForeignWork(ch.history, copies) {
		return nil
	}
	members, err := ch.findMembers(ctx, client, r, copies)
	if err != nil {
		return err
	}
	number, base := ch.revision()+1, cmp.Or(ch.history.Find(helm.Deployed), ch.history.Last())
	last := helm.Copy{Status: helm.Uninstalled}
	if len(copies) > 0 {
		last = copies[len(copies)-1]
	}
	isGone := (last.Status == helm.Uninstalled || last.Status == helm.Uninstalling) &&
		!slices.ContainsFunc(members, func(o *unstructured.Unstructured) bool { return !helm.IsKept(o) })
	wasDeployed := slices.ContainsFunc(copies, func(c helm.Copy) bool {
		return c.Number >= number && (c.Status == helm.Deployed || c.Status == helm.Superseded)
	})
	status := helm.Failed
	switch {
	case isGone && len(copies) == 0:
		ch.history = nil
		return nil
	case isGone:
		ch.history, status = nil, helm.Uninstalled
	case wasDeployed:
		status = helm.Deployed
		if good := ch.history.Find(helm.Deployed); good != nil {
			good.Info.Status = helm.Superseded
		}
	}
	standIn, err := store.NewStandIn(max(number, last.Number), status, members, base)
	ch.history = append(ch.history, standIn)
	return err
}

// hasForeignWork reports whether the copies differ from history by more than an interrupted apply can explain.
func hasForeignWork(history helm.History, copies []helm.Copy) bool {
	last := history.Last()
	switch {
	case len(copies) == 0:
		return history.Find(helm.Deployed) != nil
	case last == nil || copies[len(copies)-1].Number > last.Number:
		return true
	case last.Info.Status != helm.Deployed || last.IsStandIn():
		return false
	}
	return slices.ContainsFunc(history, func(r *helm.Revision) bool {
		i := slices.IndexFunc(copies, func(c helm.Copy) bool { return c.Number == r.Number })
		if i < 0 {
			return r == last // people delete old revisions
		}
		return !r.IsStandIn() && !copies[i].Equals(r)
	})
}

// findMembers returns the objects that belong to the release now, without their content. A revision only says where to
// look. The proof is Helm's mark on the live object, which nobody can set without the right to change that object.
func (ch *change) findMembers(
	ctx context.Context, client *kube.Client, r *release, copies []helm.Copy,
) (members []*unstructured.Unstructured, err error) {
	seen := map[string]bool{}
	add := func(objects []*unstructured.Unstructured, areOwn bool) error {
		for _, o := range objects {
			live, err := client.GetByName(ctx, o.GroupVersionKind().GroupKind(), cmp.Or(o.GetNamespace(), r.Namespace), o.GetName())
			if err != nil {
				return fmt.Errorf("read %s: %w", kube.ID(o), err)
			}
			if live == nil || !r.owns(live) || seen[usermanifest.Key(live)] {
				continue
			}
			seen[usermanifest.Key(live)] = true
			members = append(members, reference(live, areOwn && helm.IsKept(o) || !areOwn && helm.IsKept(live)))
		}
		return nil
	}
	for _, revision := range slices.Compact([]*helm.Revision{ch.history.Find(helm.Deployed), ch.history.Last()}) {
		rendering, err := parseRevision(client, r, revision)
		if err != nil {
			return nil, err
		}
		if err := add(rendering.Objects, true); err != nil {
			return nil, err
		}
	}
	for i, c := range slices.Backward(copies) { // the last one, and the last deployed one
		if i < len(copies)-1 && c.Status != helm.Deployed {
			continue
		}
		objects, err := c.Objects()
		if len(objects) > maxForeignObjects {
			err = fmt.Errorf("it has more than %d objects", maxForeignObjects)
		}
		if err == nil {
			err = add(slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool { return o.GetName() == "" }), false)
		}
		if err != nil {
			ch.warn("objects that only revision %d has may stay: %s", c.Number, sanitize.Line(err.Error()))
		}
		if c.Status == helm.Deployed {
			break
		}
	}
	return members, nil
}

// owns reports whether the live object o has Helm's mark for r, and is not being deleted.
func (r *release) owns(o *unstructured.Unstructured) bool {
	marks := o.GetAnnotations()
	return marks[nameAnnotation] == r.Name && marks[namespaceAnnotation] == r.Namespace && o.GetDeletionTimestamp() == nil
}

// reference returns as much of a live object as is needed to delete it, and to see what that would lose.
func reference(live *unstructured.Unstructured, kept bool) *unstructured.Unstructured {
	o := new(unstructured.Unstructured)
	o.SetGroupVersionKind(live.GroupVersionKind())
	o.SetNamespace(live.GetNamespace())
	o.SetName(live.GetName())
	if kept {
		o.SetAnnotations(map[string]string{helm.PolicyAnnotation: "keep"})
	}
	if replicas, found, _ := unstructured.NestedInt64(live.Object, "spec", "replicas"); found {
		o.Object["spec"] = map[string]any{"replicas": replicas}
	}
	return o
}
