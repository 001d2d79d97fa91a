package kube

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/restmapper"
)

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
