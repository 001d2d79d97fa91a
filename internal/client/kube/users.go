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

// UserManager owns the fields of the objects that users declare in their manifests.
const UserManager = "slipway-manifests"

// kubectlManager is the field manager of kubectl apply.
const kubectlManager = "kubectl-client-side-apply"

// aggregationManager fills in the rules of ClusterRoles that collect those of others. It applies them, but declares no role.
const aggregationManager = "clusterrole-aggregation-controller"

// ForUsers is the client for objects that users declare. They have a field manager of their own, and may be of any kind that the API serves.
func (c *Client) ForUsers() *Client {
	users := *c
	users.kinds = restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(c.Typed.Discovery()))
	return &users
}

func (c *Client) manager() string {
	if c.kinds != nil {
		return UserManager
	}
	return FieldManager
}

// Locate gives o the namespace that it has in the API: "default" if it needs one and names none, and none if its kind has none. It reports whether
// the API serves the kind.
func (c *Client) Locate(o *unstructured.Unstructured) (served bool, err error) {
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

// Rediscover forgets which kinds the API serves: there may be more by now.
func (c *Client) Rediscover() { c.kinds.Reset() }

// Appliers are the field managers that declare an object: they have applied it from a file or a chart. Whoever only changes it is none.
func Appliers(o *unstructured.Unstructured) (names []string) {
	for _, m := range o.GetManagedFields() {
		fields := ""
		if m.FieldsV1 != nil {
			fields = string(m.FieldsV1.GetRawBytes())
		}
		declares := m.Operation == metav1.ManagedFieldsOperationApply ||
			strings.Contains(fields, `"f:kubectl.kubernetes.io/last-applied-configuration"`) || strings.Contains(fields, `"f:meta.helm.sh/release-name"`)
		if declares && m.Subresource == "" && m.Manager != aggregationManager && !slices.Contains(names, m.Manager) {
			names = append(names, m.Manager)
		}
	}
	return names
}

// TakenBy returns the [OtherTools] of an object that Slipway has applied, too.
func TakenBy(o *unstructured.Unstructured) []string {
	if !slices.Contains(Appliers(o), UserManager) {
		return nil
	}
	return OtherTools(o)
}

// OtherTools names the other tools that declare an object. kubectl is none: it does not come back by itself.
func OtherTools(o *unstructured.Unstructured) []string {
	return slices.DeleteFunc(Appliers(o), func(name string) bool { return name == UserManager || name == kubectlManager || name == "kubectl" })
}

// opposed are those of the managers who want fields otherwise than o: without force, the API refuses to change them. Many tools apply only a field or
// two of an object that others declare.
func (c *Client) opposed(ctx context.Context, o *unstructured.Unstructured, managers []string) ([]string, error) {
	_, err := c.resource(o).Apply(ctx, o.GetName(), o, metav1.ApplyOptions{FieldManager: c.manager(), DryRun: []string{metav1.DryRunAll}})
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
