package manifests

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/internal/client/kube"
)

// fakeAPI serves a few kinds, with as much of server-side apply as the manifests use.
type fakeAPI struct {
	sync.Mutex
	objects map[string]*unstructured.Unstructured // by "resource/namespace/name"
	created int
	client  *kube.Client
}

func newFakeAPI(t *testing.T) *fakeAPI {
	api := &fakeAPI{objects: map[string]*unstructured.Unstructured{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		api.Lock()
		defer api.Unlock()
		w.Header().Set("Content-Type", "application/json")
		answer := api.answer(r)
		if failure, failed := answer.(*apierrors.StatusError); failed {
			failure.ErrStatus.APIVersion, failure.ErrStatus.Kind = "v1", "Status"
			w.WriteHeader(int(failure.ErrStatus.Code))
			answer = failure.ErrStatus
		}
		_ = json.NewEncoder(w).Encode(answer) // the client may have given up
	}))
	t.Cleanup(server.Close)
	var err error
	if api.client, err = kube.ConnectWithConfig(&rest.Config{Host: server.URL, QPS: -1}); err != nil {
		t.Fatal(err)
	}
	return api
}

func (api *fakeAPI) answer(r *http.Request) any {
	served := map[string][]metav1.APIResource{
		"v1":                           {{Name: "configmaps", Kind: "ConfigMap", Namespaced: true}, {Name: "namespaces", Kind: "Namespace"}},
		"rbac.authorization.k8s.io/v1": {{Name: "rolebindings", Kind: "RoleBinding", Namespaced: true}, {Name: "clusterroles", Kind: "ClusterRole"}},
		"apiextensions.k8s.io/v1":      {{Name: "customresourcedefinitions", Kind: "CustomResourceDefinition"}},
		"apps/v1":                      {{Name: "deployments", Kind: "Deployment", Namespaced: true}},
		"example.com/v1":               {{Name: "orders", Kind: "Order", Namespaced: true}},
	}
	groups := metav1.APIGroupList{}
	for version, resources := range served {
		prefix := "/api/v1"
		if version != "v1" {
			prefix = "/apis/" + version
			groups.Groups = append(groups.Groups, metav1.APIGroup{
				Name: path.Dir(version), Versions: []metav1.GroupVersionForDiscovery{{GroupVersion: version, Version: "v1"}},
			})
		}
		if r.URL.Path == prefix {
			return metav1.APIResourceList{GroupVersion: version, APIResources: resources}
		}
		if rest, ok := strings.CutPrefix(r.URL.Path, prefix+"/"); ok {
			switch parts := strings.Split(rest, "/"); len(parts) {
			case 1:
				return api.list(parts[0], r.URL.Query().Get("labelSelector"))
			case 2:
				return api.object(r, parts[0]+"//"+parts[1])
			default:
				return api.object(r, parts[2]+"/"+parts[1]+"/"+parts[3])
			}
		}
	}
	if r.URL.Path == "/api" {
		return metav1.APIVersions{Versions: []string{"v1"}}
	}
	return groups
}

func (api *fakeAPI) list(resource, selector string) any {
	wanted, err := labels.Parse(selector)
	if err != nil {
		return apierrors.NewBadRequest(err.Error())
	}
	items := []any{}
	for _, key := range slices.Sorted(maps.Keys(api.objects)) {
		if o := api.objects[key]; strings.HasPrefix(key, resource+"/") && wanted.Matches(labels.Set(o.GetLabels())) {
			items = append(items, o.Object)
		}
	}
	return map[string]any{"apiVersion": "v1", "kind": "List", "items": items}
}

func (api *fakeAPI) object(r *http.Request, key string) any {
	live := api.objects[key]
	switch {
	case r.Header.Get("Content-Type") == string(types.ApplyPatchType):
		return api.apply(r, key)
	case live == nil:
		return apierrors.NewNotFound(schema.GroupResource{}, key)
	case r.Method == http.MethodPatch:
		unstructured.RemoveNestedField(live.Object, "metadata", "labels", partOf)
	case r.Method == http.MethodDelete && len(live.GetFinalizers()) > 0:
		live.SetDeletionTimestamp(new(metav1.Now()))
	case r.Method == http.MethodDelete:
		delete(api.objects, key)
	}
	return live.Object
}

func (api *fakeAPI) apply(r *http.Request, key string) any {
	o, query := &unstructured.Unstructured{}, r.URL.Query()
	if err := json.NewDecoder(r.Body).Decode(o); err != nil {
		return apierrors.NewBadRequest(err.Error())
	}
	manager := query.Get("fieldManager")
	if live := api.objects[key]; live == nil {
		api.created++
		o.SetUID(types.UID(fmt.Sprint("uid-", api.created)))
	} else {
		differs := !reflect.DeepEqual(live.Object["data"], o.Object["data"])
		if differs && live.Object["immutable"] == true {
			return apierrors.NewBadRequest("field is immutable")
		}
		for _, other := range kube.Appliers(live) {
			if differs && other != manager && query.Get("force") != "true" {
				return apierrors.NewApplyConflict([]metav1.StatusCause{{Message: fmt.Sprintf("conflict with %q", other)}}, "conflict")
			}
		}
		o.SetUID(live.GetUID())
		o.SetManagedFields(live.GetManagedFields())
	}
	addApplier(o, manager)
	if !query.Has("dryRun") {
		api.objects[key] = o
	}
	return o.Object
}

func addApplier(o *unstructured.Unstructured, manager string) {
	if !slices.Contains(kube.Appliers(o), manager) {
		entry := metav1.ManagedFieldsEntry{Manager: manager, Operation: metav1.ManagedFieldsOperationApply}
		o.SetManagedFields(append(o.GetManagedFields(), entry))
	}
}

// change edits a stored object, as a tenant can.
func (api *fakeAPI) change(key string, edit func(*unstructured.Unstructured)) {
	api.Lock()
	defer api.Unlock()
	edit(api.objects[key])
}

// get returns a stored object, or nil.
func (api *fakeAPI) get(key string) *unstructured.Unstructured {
	api.Lock()
	defer api.Unlock()
	return api.objects[key].DeepCopy()
}
