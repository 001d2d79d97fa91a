package manifests

import (
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/event"
	"github.com/slipway/slipway/internal/manifest"
	"github.com/slipway/slipway/internal/plan"
)

// declare returns the objects with names such as "configmaps/web/a".
func declare(keys ...string) (objects []manifest.Object) {
	kinds := map[string][2]string{
		"configmaps": {"v1", "ConfigMap"}, "namespaces": {"v1", "Namespace"}, "orders": {"example.com/v1", "Order"},
		"rolebindings": {"rbac.authorization.k8s.io/v1", "RoleBinding"},
	}
	for _, key := range keys {
		parts := strings.Split(key, "/")
		o := object(kinds[parts[0]][0], kinds[parts[0]][1], parts[1], parts[2])
		o.SetManagedFields(nil)
		o.Object["data"] = map[string]any{"by": "operator"}
		objects = append(objects, manifest.Object{Unstructured: o})
	}
	return objects
}

// run plans and applies manifests with those objects. Each wait ends after timeout.
func (api *fakeAPI) run(t *testing.T, timeout time.Duration, keys ...string) (p plan.Plan, err error) {
	t.Helper()
	f := new(fleet.Fleet)
	f.Timeout = timeout
	m, client := newManifests(f, declare(keys...)), api.client.ForUsers()
	if err := m.compare(t.Context(), client, &p); err != nil {
		t.Fatal(err)
	}
	if m.pending {
		err = m.carryOut(t.Context(), client, event.Discard)
	}
	return p, err
}

// mustRun also checks that a second plan is empty. It returns the warnings of the first.
func (api *fakeAPI) mustRun(t *testing.T, keys ...string) string {
	t.Helper()
	p, err := api.run(t, time.Minute, keys...)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := api.run(t, time.Minute, keys...); err != nil || !again.Empty() {
		t.Fatalf("the second plan has %+v, %v", again.Manifests, err)
	}
	return strings.Join(p.Warnings, "\n")
}

const shop, other = "configmaps/web/shop", "configmaps/web/other"

func takeFields(o *unstructured.Unstructured) {
	o.Object["data"] = map[string]any{"by": "tenant"}
	addApplier(o, "argocd-controller")
}

func author(o *unstructured.Unstructured) any { return o.Object["data"].(map[string]any)["by"] }

func tenantEdits() map[string]func(*unstructured.Unstructured) {
	return map[string]func(*unstructured.Unstructured){
		"takes the fields":  takeFields,
		"removes the label": func(o *unstructured.Unstructured) { o.SetLabels(nil) },
		"removes all marks": func(o *unstructured.Unstructured) { o.SetLabels(nil); o.SetManagedFields(nil) },
		"sets an owner": func(o *unstructured.Unstructured) {
			o.SetOwnerReferences([]metav1.OwnerReference{{Kind: "App", Name: "mine", Controller: new(true)}})
		},
	}
}

func TestTenantCannotPreventRepair(t *testing.T) {
	api := newFakeAPI(t)
	api.mustRun(t, shop)
	api.change(shop, takeFields)
	warnings := api.mustRun(t, shop)
	if by := author(api.get(shop)); by != "operator" || !strings.Contains(warnings, "kubectl label namespace web slipway.dev/hand-over=allowed") {
		t.Errorf("the data is the %s's; warnings: %s", by, warnings)
	}
}

func TestTenantCannotPreventDeletion(t *testing.T) {
	for name, edit := range tenantEdits() {
		api := newFakeAPI(t)
		api.mustRun(t, "namespaces//web", shop)
		api.change(shop, edit)
		warnings := api.mustRun(t)
		if api.get(shop) != nil || api.get("namespaces//web") != nil || !strings.Contains(warnings, "is deleted, although") {
			t.Errorf("the tenant %s, and the object or its namespace stays; warnings: %s", name, warnings)
		}
	}
}

func TestHandOverWhereTheNamespaceAllowsIt(t *testing.T) {
	for name, edit := range tenantEdits() {
		api := newFakeAPI(t)
		api.objects["namespaces//web"] = object("v1", "Namespace", "", "web")
		api.objects["namespaces//web"].SetLabels(map[string]string{handOverLabel: handOverAllowed})
		api.mustRun(t, shop, other)
		api.change(shop, edit)
		api.change(other, takeFields)
		api.mustRun(t, other)
		if api.get(shop) == nil || author(api.get(other)) != "tenant" {
			t.Errorf("another tool %s, and loses its objects", name)
		}
	}
}

func TestObjectsOfOthersAreNotDeleted(t *testing.T) {
	api := newFakeAPI(t)
	api.mustRun(t, shop, other)
	const copied = "configmaps/web/copy"
	api.change(shop, func(o *unstructured.Unstructured) {
		api.objects[copied] = o.DeepCopy() // with the label and the field manager
		api.objects[copied].SetName("copy")
		api.objects[copied].SetUID("copied")
		o.SetUID("created again")
	})
	api.mustRun(t, other)
	if api.get(shop) == nil || api.get(copied) == nil {
		t.Error("an object that Slipway has never applied was deleted")
	}
}

func TestInventoryWithoutObjectList(t *testing.T) {
	api := newFakeAPI(t)
	const kept, taken = "configmaps/web/kept", "configmaps/web/taken"
	api.mustRun(t, shop, kept, taken)
	api.change("configmaps/kube-system/"+inventoryName, func(o *unstructured.Unstructured) { delete(o.Object, "data") })
	api.change(taken, takeFields)
	api.mustRun(t, kept)
	if api.get(shop) != nil || api.get(taken) == nil {
		t.Error("the first apply does not follow the marks on the objects")
	}
	api.change(kept, takeFields)
	if api.mustRun(t); api.get(kept) != nil {
		t.Error("the first apply has not listed the object that did not change")
	}
}

func TestOneFailureBlocksOnlyItsNamespace(t *testing.T) {
	t.Parallel()
	api := newFakeAPI(t)
	const binding, old, order = "rolebindings/web/admin", "configmaps/db/old", "orders/db/first"
	api.mustRun(t, shop, other, binding, old)
	api.change(shop, func(o *unstructured.Unstructured) { takeFields(o); o.Object["immutable"] = true })
	if _, err := api.run(t, 2*time.Second, shop, order); err == nil || !strings.Contains(err.Error(), "ConfigMap web/shop") {
		t.Errorf("the failure is not reported: %v", err)
	}
	for key, want := range map[string]bool{order: true, old: false, binding: false, other: true} {
		if got := api.get(key) != nil; got != want {
			t.Errorf("%s exists: %t, want %t", key, got, want)
		}
	}
	api.change(shop, func(o *unstructured.Unstructured) { delete(o.Object, "immutable") })
	if api.mustRun(t, shop, order); api.get(other) != nil {
		t.Error("the object that was held back is forgotten")
	}
}

func TestFinalizerBlocksOnlyItsNamespace(t *testing.T) {
	t.Parallel()
	api := newFakeAPI(t)
	const order, old = "orders/web/first", "configmaps/db/old"
	api.mustRun(t, order, old)
	api.change(order, func(o *unstructured.Unstructured) { o.SetFinalizers([]string{"example.com/never"}) })
	if _, err := api.run(t, 2*time.Second); err == nil || !strings.Contains(err.Error(), "Order web/first") || api.get(old) != nil {
		t.Errorf("%v; the other namespace still has %v", err, api.get(old))
	}
}
