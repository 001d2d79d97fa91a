package kube

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/restmapper"
	"k8s.io/client-go/util/csaupgrade"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
)

// ListForeign returns the live versions of those objects that exist and that Slipway has never applied.
func (c *Client) ListForeign(ctx context.Context, objects []*unstructured.Unstructured) ([]*unstructured.Unstructured, error) {
	live, err := c.existing(ctx, objects)
	return slices.DeleteFunc(live, func(o *unstructured.Unstructured) bool { return !foreign(o) }), err
}

// existing returns the live versions of those objects that exist, sorted by ID. An object without a name is a wildcard:
// see [Client.others].
func (c *Client) existing(ctx context.Context, objects []*unstructured.Unstructured) ([]*unstructured.Unstructured, error) {
	var out []*unstructured.Unstructured
	var lock sync.Mutex
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelReads)
	for _, o := range objects {
		g.Go(func() error {
			defer exit.OnPanic()
			live, err := c.live(ctx, o)
			lock.Lock()
			defer lock.Unlock()
			out = append(out, live...)
			return err
		})
	}
	err := g.Wait()
	slices.SortFunc(out, func(a, b *unstructured.Unstructured) int { return strings.Compare(ID(a), ID(b)) })
	return out, err
}

func (c *Client) live(ctx context.Context, o *unstructured.Unstructured) ([]*unstructured.Unstructured, error) {
	if o.GetName() == "" {
		return c.others(ctx, o)
	}
	live, err := c.resource(o).Get(ctx, o.GetName(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", ID(o), err)
	}
	return []*unstructured.Unstructured{live}, nil
}

// foreign reports whether Slipway has never applied the object.
func foreign(live metav1.Object) bool {
	for _, m := range live.GetManagedFields() {
		if m.Manager == FieldManager && m.Operation == metav1.ManagedFieldsOperationApply {
			return false
		}
	}
	return true
}

// TakeOwnership transfers the managed fields of those objects that others created to [FieldManager]. The next apply then
// removes the fields that Slipway does not set. Fields of the controller manager keep their owner.
func (c *Client) TakeOwnership(ctx context.Context, objects []*unstructured.Unstructured) error {
	live, err := c.ListForeign(ctx, objects)
	if err != nil {
		return err
	}
	for _, o := range live {
		patch, err := csaupgrade.UpgradeManagedFieldsPatch(o, owners(o), FieldManager)
		if err != nil {
			return err
		}
		if len(patch) == 0 {
			continue
		}
		if _, err := c.resource(o).Patch(ctx, o.GetName(), types.JSONPatchType, patch, metav1.PatchOptions{FieldManager: FieldManager}); err != nil {
			return fmt.Errorf("take over %s: %w", ID(o), err)
		}
	}
	return nil
}

// owners returns the field managers that have updated o, apart from its status and from the controller manager.
func owners(o *unstructured.Unstructured) sets.Set[string] {
	out := sets.New[string]()
	for _, m := range o.GetManagedFields() {
		if m.Subresource == "" && m.Operation == metav1.ManagedFieldsOperationUpdate &&
			m.Manager != layout.ControllerManager {
			out.Insert(m.Manager)
		}
	}
	return out
}

// replacement is what live becomes when it is claimed and o applied: o, and what controllers keep there.
func replacement(live, o *unstructured.Unstructured) *unstructured.Unstructured {
	out := o.DeepCopy()
	out.SetResourceVersion(live.GetResourceVersion())
	annotations := out.GetAnnotations()
	for key, value := range live.GetAnnotations() {
		if strings.HasPrefix(key, "deployment.kubernetes.io/") || strings.HasPrefix(key, "deprecated.daemonset.") {
			if annotations == nil {
				annotations = map[string]string{}
			}
			annotations[key] = value
		}
	}
	out.SetAnnotations(annotations)
	return out
}

// ManifestFieldManager is the server-side apply field manager for the objects in users' manifests.
const ManifestFieldManager = "slipway-manifests"

// kubectlManager is the field manager of kubectl apply.
const kubectlManager = "kubectl-client-side-apply"

// aggregationManager is the field manager that fills in the rules of aggregated ClusterRoles. It does not declare the
// role.
const aggregationManager = "clusterrole-aggregation-controller"

// ForManifests returns a copy of the client for the objects in users' manifests. It applies as [ManifestFieldManager], and resolves
// kinds through discovery.
func (c *Client) ForManifests() *Client {
	users := *c
	users.kinds = restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(c.Typed.Discovery()))
	return &users
}

func (c *Client) manager() string {
	if c.kinds != nil {
		return ManifestFieldManager
	}
	return FieldManager
}

// DefaultNamespace corrects the namespace of o in place: it clears it for a cluster-scoped kind, and sets "default" if a
// namespaced object has none. It reports whether the API serves the kind. The client must come from [Client.ForManifests].
func (c *Client) DefaultNamespace(o *unstructured.Unstructured) (served bool, err error) {
	kind := o.GroupVersionKind()
	m, err := c.kinds.RESTMapping(kind.GroupKind(), kind.Version)
	if meta.IsNoMatchError(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	switch {
	case m.Scope.Name() == meta.RESTScopeNameRoot:
		o.SetNamespace("")
	case o.GetNamespace() == "":
		o.SetNamespace(metav1.NamespaceDefault)
	}
	return true, nil
}

// ResetDiscovery clears the cache of served kinds, so that new CustomResourceDefinitions are seen. The client must come
// from [Client.ForManifests].
func (c *Client) ResetDiscovery() { c.kinds.Reset() }

// Appliers returns the field managers that have applied o with server-side apply, kubectl apply or Helm. It omits those
// that only updated it.
func Appliers(o *unstructured.Unstructured) (names []string) {
	for _, m := range o.GetManagedFields() {
		fields := ""
		if m.FieldsV1 != nil {
			fields = string(m.FieldsV1.GetRawBytes())
		}
		declares := m.Operation == metav1.ManagedFieldsOperationApply ||
			strings.Contains(fields, `"f:kubectl.kubernetes.io/last-applied-configuration"`) ||
			strings.Contains(fields, `"f:meta.helm.sh/release-name"`)
		if declares && m.Subresource == "" && m.Manager != aggregationManager && !slices.Contains(names, m.Manager) {
			names = append(names, m.Manager)
		}
	}
	return names
}

// CoAppliers returns the [OtherAppliers] of o if Slipway has also applied o from a user's manifest, and nil otherwise.
func CoAppliers(o *unstructured.Unstructured) []string {
	if !slices.Contains(Appliers(o), ManifestFieldManager) {
		return nil
	}
	return OtherAppliers(o)
}

// OtherAppliers returns the [Appliers] of o apart from [ManifestFieldManager] and kubectl, which never reapplies an object by
// itself.
func OtherAppliers(o *unstructured.Unstructured) []string {
	return slices.DeleteFunc(Appliers(o),
		func(name string) bool {
			return name == ManifestFieldManager || name == kubectlManager || name == "kubectl"
		})
}

// conflictingManagers returns those managers that own fields to which o gives other values. It finds them with an
// unforced dry run.
func (c *Client) conflictingManagers(
	ctx context.Context, o *unstructured.Unstructured, managers []string,
) ([]string, error) {
	_, err := c.resource(o).Apply(ctx, o.GetName(), o, metav1.ApplyOptions{
		FieldManager: c.manager(), DryRun: []string{metav1.DryRunAll},
	})
	if err != nil && !apierrors.IsConflict(err) {
		return nil, fmt.Errorf("apply %s: %w", ID(o), err)
	}
	return conflicting(err, managers), nil
}

// conflicting are those of the managers that the API names in a conflict.
func conflicting(err error, managers []string) []string {
	answer := apierrors.APIStatus(nil)
	if !errors.As(err, &answer) || answer.Status().Details == nil {
		return nil
	}
	return slices.DeleteFunc(managers, func(name string) bool {
		return !slices.ContainsFunc(answer.Status().Details.Causes, func(c metav1.StatusCause) bool {
			return strings.HasPrefix(c.Message, fmt.Sprintf("conflict with %q", name))
		})
	})
}
