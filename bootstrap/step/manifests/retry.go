package manifests

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/usermanifest"
)

// refusalRetryTime is how long an object is retried although the refusal looks permanent: its namespace may have no
// ServiceAccount yet.
const refusalRetryTime = 10 * time.Second

// attempt is the state of applying one object.
type attempt struct {
	usermanifest.Object
	uid  types.UID // "" until the API has taken it
	done bool
	err  error // of the last try
}

// applyAll applies objects in parallel, and retries each until the API has accepted it or has refused it for good.
func (m *Manifests) applyAll(ctx context.Context, client *kube.Client, sink event.Sink, objects []usermanifest.Object) error {
	if len(objects) == 0 {
		return nil
	}
	attempts := make([]attempt, len(objects))
	for i, o := range objects {
		attempts[i].Object = o
	}
	began := time.Now()
	within, cancel := m.fleet.WithTimeout(ctx)
	defer cancel()
	err := wait.Wait(within, sink, wait.Condition{
		Name: fmt.Sprintf("the API holds %d objects of the manifests, from %s on", len(objects),
			kube.ID(objects[0].Unstructured)),
		Test: func(ctx context.Context) error {
			client.ResetDiscovery()
			var wg sync.WaitGroup
			turns := make(chan struct{}, 16)
			for i := range attempts {
				if a := &attempts[i]; !a.done {
					wg.Go(func() {
						defer exit.OnPanic()
						turns <- struct{}{}
						defer func() { <-turns }()
						if err := m.applyOne(ctx, client, a); err == nil || ctx.Err() == nil || a.err == nil {
							// keep the last error over a cancellation
							a.err = err
						}
						a.done = a.err == nil || m.isPermanent(a.Object, a.err) && time.Since(began) > refusalRetryTime
					})
				}
			}
			wg.Wait()
			for _, a := range attempts {
				if !a.done {
					return errorWithPlace(a)
				}
			}
			return nil
		},
	})
	if ctx.Err() != nil {
		return err
	}
	var failed []error
	for _, a := range attempts {
		key := usermanifest.Key(a.Unstructured)
		if a.uid != "" {
			m.owned.uids[key] = a.uid
		}
		if m.applied[key] = a.err == nil; a.err != nil {
			failed = append(failed, errorWithPlace(a))
		}
	}
	return errors.Join(failed...)
}

func errorWithPlace(a attempt) error { return fmt.Errorf("%s: %w", a.Place, a.err) }

// applyOne applies the object of a, and stores its UID in a. For a definition, it returns an error until the API serves
// the kind.
func (m *Manifests) applyOne(ctx context.Context, client *kube.Client, a *attempt) error {
	o := a.Unstructured
	served, err := client.DefaultNamespace(o)
	if err != nil {
		return err
	}
	if !served {
		return fmt.Errorf("apply %s: %w", kube.ID(o), errUnserved)
	}
	live, err := client.ApplyOne(ctx, o)
	if err == nil {
		a.uid = live.GetUID()
	}
	switch {
	case isImmutableJobError(o, err) && slices.Contains(m.replaced, kube.ID(o)):
		return m.owned.deleteForReplace(ctx, client, o, err)
	case err != nil:
		return err
	case live.GetDeletionTimestamp() != nil:
		return fmt.Errorf("%s is still being deleted. After that, it is made again", kube.ID(o))
	case isDefinition(o):
		return checkEstablished(live)
	}
	return nil
}

// checkEstablished returns an error until the API serves the kind that a CustomResourceDefinition defines.
func checkEstablished(live *unstructured.Unstructured) error {
	conditions, _, _ := unstructured.NestedSlice(live.Object, "status", "conditions") // none yet where it is none
	why := ""
	for _, c := range conditions {
		c, _ := c.(map[string]any)
		switch {
		case c["type"] == "Established" && c["status"] == "True":
			return nil
		case c["type"] == "NamesAccepted" && c["status"] == "False":
			why = fmt.Sprint(": ", c["message"])
		}
	}
	return fmt.Errorf("%s: the API does not serve its kind yet%s", kube.ID(live), why)
}
