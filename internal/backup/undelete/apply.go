package undelete

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/retry"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/plan"
)

const (
	manager = "slipway-undelete"
	// unfinished marks an object that still lacks its owners, or the managers of its fields. Its value is the old UID.
	// Owners are created after what they own, and with a reference to an old UID the garbage collector would delete the
	// object again.
	unfinished = "slipway.dev/undelete-unfinished"
)

// Apply creates and updates the planned objects in the cluster. An API error is recorded in the object's step (see
// [Plan.Steps]) and blocks only the steps that depend on it. Apply returns an error only if ctx ends. After an
// interruption, a new plan covers the remaining work.
func (p *Plan) Apply(ctx context.Context, client *kube.Client, sink event.Sink) error {
	count := event.Counter(sink, "objects", int64(len(p.steps)))
	waves := map[int][]*step{}
	for _, s := range p.steps {
		waves[s.wave] = append(waves[s.wave], s)
	}
	for _, n := range slices.Sorted(maps.Keys(waves)) {
		each(client, waves[n], func(s *step, api dynamic.ResourceInterface) error {
			defer count()
			if s.Action == plan.Create && s.want == nil {
				return s.createFromSummary(ctx, api, p.past)
			}
			return s.write(ctx, api)
		})
	}
	for _, s := range p.steps {
		if s.Action == plan.Rebind && s.claim.Refused != "" {
			if err := s.release(ctx, client); err != nil {
				s.Refused = "it stays reserved for the next claim of this name: " + sanitize.Line(err.Error())
			}
		}
		if s.is != nil {
			p.live.byKey[s.is.key()] = s.is
		}
	}
	each(client, p.steps, func(s *step, api dynamic.ResourceInterface) error { return p.finish(ctx, s, api) })
	return ctx.Err()
}

const parallelWrites = 16

func each(client *kube.Client, steps []*step, do func(*step, dynamic.ResourceInterface) error) {
	for _, s := range steps {
		s.holdBack()
	}
	inParallel(parallelWrites, steps, func(s *step) {
		if !s.Writes() {
			return
		}
		if err := do(s, client.Resource(s.was.of.Resource, s.was.GetNamespace())); err != nil {
			s.Refused = sanitize.Line(err.Error())
		}
	})
}

func (s *step) write(ctx context.Context, api dynamic.ResourceInterface) error {
	switch s.Action {
	case plan.Create:
		return s.create(ctx, api)
	case plan.Overwrite:
		return s.replace(ctx, api, func(now *Object) bool { return same(declared(now), declared(s.is)) })
	case plan.Rebind:
		return s.reserve(ctx, api)
	}
	return nil
}

// reserve lets the volume wait for a claim of the old one's name. The provisioner counts the time on a kept volume, so
// that may have changed. Its resourceVersion makes sure that nobody has taken it, or has begun to erase it.
func (s *step) reserve(ctx context.Context, api dynamic.ResourceInterface) error {
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		now, err := api.Get(ctx, s.was.GetName(), metav1.GetOptions{})
		if err != nil {
			return err
		}
		v := &Object{now, s.was.of}
		if !same(declared(v), declared(s.was)) || holderUID(v) != holderUID(s.was) {
			return errors.New("it has been changed, taken or marked for erasing since the plan was made")
		}
		drop(v.table("metadata", "annotations"), layout.KeptAnnotation)
		v.table("spec")["claimRef"] = map[string]any{"apiVersion": "v1", "kind": claimKind, "namespace": s.claim.was.GetNamespace(), "name": s.claim.was.GetName()}
		_, err = api.Update(ctx, now, metav1.UpdateOptions{FieldManager: manager})
		return err
	})
}

// release takes back [step.reserve] if the claim was not created, also after an interruption. Whoever took the claim's
// name next would get the data.
func (s *step) release(ctx context.Context, client *kube.Client) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	volumes, claims := client.Resource(s.was.of.Resource, ""), client.Resource(s.claim.was.of.Resource, s.claim.was.GetNamespace())
	claim, err := claims.Get(ctx, s.claim.was.GetName(), metav1.GetOptions{})
	if err == nil && (&Object{Unstructured: claim}).text("spec", "volumeName") == s.was.GetName() { // only the answer was lost
		return nil
	}
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		now, err := volumes.Get(ctx, s.was.GetName(), metav1.GetOptions{})
		if v := (&Object{now, s.was.of}); err == nil && holderUID(v) == "" {
			v.table("spec")["claimRef"] = s.was.get("spec", "claimRef")
			_, err = volumes.Update(ctx, now, metav1.UpdateOptions{FieldManager: manager})
		}
		if apierrors.IsNotFound(err) {
			return nil
		}
		return err
	})
}

func (s *step) create(ctx context.Context, api dynamic.ResourceInterface) error {
	o := s.want.copy()
	o.SetFinalizers(s.was.GetFinalizers())
	if len(s.was.GetOwnerReferences())+len(kube.Appliers(s.was.Unstructured)) > 0 {
		o.SetAnnotations(labels.Merge(o.GetAnnotations(), labels.Set{unfinished: string(s.was.GetUID())}))
	}
	// With several API servers, a new definition is served only after five seconds.
	defined := slices.ContainsFunc(s.needs, func(n *step) bool { return n.was.kind() == definitionKind })
	err := retry.OnError(wait.Backoff{Steps: 30, Duration: 500 * time.Millisecond}, func(err error) bool { return defined && apierrors.IsNotFound(err) }, func() error {
		made, err := api.Create(ctx, o.Unstructured, metav1.CreateOptions{FieldManager: manager})
		if err == nil {
			s.is = &Object{made, o.of}
		}
		return err
	})
	if apierrors.IsAlreadyExists(err) {
		return s.replace(ctx, api, isBlankAccount)
	}
	return err
}

// createFromSummary is [step.create] for an object that past must read again. It holds the data only meanwhile.
func (s *step) createFromSummary(ctx context.Context, api dynamic.ResourceInterface, past *Set) error {
	was, err := past.whole(ctx, s.was)
	if err != nil {
		return err
	}
	whole := step{was: was, want: declared(was), needs: s.needs}
	if err := whole.create(ctx, api); err != nil {
		return err
	}
	s.is = whole.is
	summarize(s.is)
	return nil
}

// replace overwrites an object only if expected accepts it, so that changes made since planning are not lost.
func (s *step) replace(ctx context.Context, api dynamic.ResourceInterface, expected func(*Object) bool) error {
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		now, err := api.Get(ctx, s.want.GetName(), metav1.GetOptions{})
		if err != nil {
			return err
		}
		if is := (&Object{now, s.was.of}); same(declared(is), s.want) {
			s.is = is
			return nil
		} else if !expected(is) {
			return errors.New("somebody else has written it since the plan was made")
		}
		o := s.want.copy()
		o.SetResourceVersion(now.GetResourceVersion())
		o.SetOwnerReferences(now.GetOwnerReferences())
		o.SetFinalizers(now.GetFinalizers())
		if now, err = api.Update(ctx, o.Unstructured, metav1.UpdateOptions{FieldManager: manager}); err == nil {
			s.is = &Object{now, o.of}
		}
		return err
	})
}

// finish restores an object's owner references and field managers. It omits owners that stay deleted.
func (p *Plan) finish(ctx context.Context, s *step, api dynamic.ResourceInterface) error {
	if s.is == nil || s.is.GetAnnotations()[unfinished] == "" {
		return nil
	}
	was, err := p.past.whole(ctx, s.was)
	if err != nil {
		return err
	}
	metadata := map[string]any{"uid": s.is.GetUID(), "annotations": map[string]any{unfinished: nil}, "managedFields": was.GetManagedFields()}
	var owners []metav1.OwnerReference
	for _, ref := range s.was.GetOwnerReferences() {
		is := ownerIn(p.live, s.was, ref)
		switch {
		case is != nil && is.GetDeletionTimestamp() == nil && ref.Kind != "Pod":
			ref.UID = is.GetUID()
			owners = append(owners, ref)
			metadata["ownerReferences"] = owners
		case p.ownerStep(s, ref) != nil:
			return nil // it was refused; a later run finishes this
		}
	}
	patch, err := json.Marshal(map[string]any{"metadata": metadata})
	if err == nil {
		_, err = api.Patch(ctx, s.was.GetName(), types.MergePatchType, patch, metav1.PatchOptions{FieldManager: manager})
	}
	return err
}
