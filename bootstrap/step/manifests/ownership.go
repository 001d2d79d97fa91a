package manifests

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/usermanifest"
)

// A Namespace with this label lets other tools take over the objects in it. Tenants cannot set it: they may not change
// their Namespace.
const handOverLabel, handOverAllowed = "slipway.dev/hand-over", "allowed"

// ownership tells the objects of the manifests from others. Labels, owners and field managers are not enough for that,
// because a tenant can write them.
type ownership struct {
	// of the applied objects, by usermanifest.Key; "" until the API has answered, or if it is not to be deleted
	uids     map[string]types.UID
	stored   string          // uids as the inventory has them
	handOver map[string]bool // namespaces with handOverLabel
}

// readHandOver finds the namespaces that have [handOverLabel] in the cluster or in the manifests.
func (own *ownership) readHandOver(ctx context.Context, client *kube.Client, declared []usermanifest.Object) error {
	namespaces, err := client.ListByLabel(ctx, schema.GroupKind{Kind: "Namespace"}, handOverLabel, handOverAllowed)
	if err != nil {
		return fmt.Errorf("list namespaces: %w", err)
	}
	for _, o := range declared {
		namespaces = append(namespaces, o.Unstructured)
	}
	own.handOver = map[string]bool{}
	for _, o := range namespaces {
		if isNamespace(o) && o.GetLabels()[handOverLabel] == handOverAllowed {
			own.handOver[o.GetName()] = true
		}
	}
	return nil
}

// trusts reports whether the metadata of o may say that another tool has taken o over.
func (own *ownership) trusts(o *unstructured.Unstructured) bool {
	namespace := o.GetNamespace()
	return namespace == "" || namespace == metav1.NamespaceSystem || own.handOver[namespace]
}

// enforces reports whether the live object o is one that Slipway has applied, and that nobody else can take over.
func (own *ownership) enforces(o *unstructured.Unstructured) bool {
	uid := own.uids[usermanifest.Key(o)]
	return !own.trusts(o) && uid != "" && uid == o.GetUID()
}

// owns reports whether the live object o belongs to the manifests.
func (own *ownership) owns(o *unstructured.Unstructured) bool {
	_, listed := own.uids[usermanifest.Key(o)]
	// Controllers copy labels to objects that they make, such as the EndpointSlices of a Service.
	marked := o.GetLabels()[partOf] == setID() && slices.Contains(kube.Appliers(o), kube.ManifestFieldManager)
	return own.enforces(o) || marked && (own.trusts(o) || listed)
}

// parseKey is the inverse of [usermanifest.Key].
func parseKey(key string) (kind schema.GroupKind, namespace, name string) {
	kindText, rest, _ := strings.Cut(key, " ")
	namespace, name, _ = strings.Cut(rest, "/")
	return schema.ParseGroupKind(kindText), cmp.Or(namespace, metav1.NamespaceDefault), name
}

// handOverRemedy tells how another tool can keep o.
func handOverRemedy(o *unstructured.Unstructured) string {
	return fmt.Sprintf("To hand it over instead: kubectl label namespace %s %s=%s", o.GetNamespace(), handOverLabel,
		handOverAllowed)
}
