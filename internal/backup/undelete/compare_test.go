package undelete

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/kube"
)

// source serves the objects of a set, and notes which are fetched whole.
type source struct {
	*Set
	mu      sync.Mutex
	fetched []string
}

func (s *source) Resources(context.Context) (all []kube.StoredResource, _ error) {
	for _, objects := range s.byKind {
		of := objects[0].of
		all = append(all, kube.StoredResource{
			GroupResource: of.Resource.GroupResource(), Versions: []string{of.Resource.Version}, Kind: of.Kind, Names: of.Names,
			Namespaced: objects[0].GetNamespace() != "",
		})
	}
	return all, nil
}

func (s *source) in(r schema.GroupVersionResource, namespace string) []*Object {
	return slices.DeleteFunc(slices.Clone(s.all), func(o *Object) bool {
		return o.of.Resource != r || (namespace != "" && o.GetNamespace() != namespace)
	})
}

func (s *source) EachMetadata(_ context.Context, r schema.GroupVersionResource, namespace string, visit func(metav1.Object)) error {
	for _, o := range s.in(r, namespace) {
		visit(o)
	}
	return nil
}

func (s *source) EachObject(_ context.Context, r schema.GroupVersionResource, namespace string, do func(*unstructured.Unstructured) error) (err error) {
	for _, o := range s.in(r, namespace) {
		err = errors.Join(err, do(o.DeepCopy()))
	}
	return err
}

func (s *source) Object(_ context.Context, r schema.GroupVersionResource, namespace, name string) (*unstructured.Unstructured, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fetched = append(s.fetched, name)
	for _, o := range s.in(r, namespace) {
		if o.GetName() == name {
			return o.DeepCopy(), nil
		}
	}
	return nil, nil
}

func inShop(kind, name, version, more string) string {
	return fmt.Sprintf("apiVersion: v1, kind: %s, metadata: {namespace: shop, name: %s, resourceVersion: '%s', creationTimestamp: '2026-01-01T00:00:00Z'%s",
		kind, name, version, cmp.Or(more, "}"))
}

func ownedBy(kind, name string) string {
	return fmt.Sprintf(", ownerReferences: [{apiVersion: v1, kind: %s, name: %s, uid: u, controller: true}]}", kind, name)
}

// differingShop returns a backup and a cluster that differ in many ways.
func differingShop(t *testing.T) (past, live *Set) {
	t.Helper()
	both := []string{
		"kind: Namespace, metadata: {name: shop}",
		inShop("Secret", "untouched", "1", "}, data: {a: YQ==}"),
		inShop("Database", "db", "1", ""),
		inShop("Replica", "db-0", "1", ownedBy("Database", "db")),
	}
	past = set(t, append(slices.Clone(both),
		inShop("Secret", "password", "1", ownedBy("Replica", "db-0")+", data: {a: YQ==}"),
		inShop("Secret", "rewritten", "1", "}, data: {a: YQ==}"),
		inShop("ConfigMap", "edited", "1", "}, data: {a: old}"),
		inShop("Pod", "web-1", "1", ownedBy("ReplicaSet", "web")),
	)...)
	live = set(t, append(both,
		inShop("Secret", "rewritten", "2", "}, data: {a: YQ==}"),
		inShop("ConfigMap", "edited", "2", "}, data: {a: new}"),
		inShop("ConfigMap", "created", "2", ""),
		inShop("Pod", "web-2", "2", ownedBy("ReplicaSet", "web")),
	)...)
	return past, live
}

func TestComparisonGivesWhatAllObjectsWould(t *testing.T) {
	for _, names := range []string{"", "database/db", "database", "secret", "secret/untouched", "pod/web-1", "configmap/edited", "secret/none"} {
		past, live := differingShop(t)
		sel := Selection{Namespace: "shop", Names: strings.Fields(names)}
		before, after, err := Comparison{&source{Set: past}, &source{Set: live}, sel, true, event.Discard}.Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		describe := func(past, live *Set) string {
			text := fmt.Sprint(Diff(past, live, sel, nil), sel.Lacks(past, live))
			p, err := NewPlan(past, live, sel, Options{Overwrite: true})
			if err != nil {
				return text + err.Error()
			}
			return text + fmt.Sprint(p.Steps())
		}
		if got, want := describe(before, after), describe(past, live); got != want {
			t.Errorf("%q: got %s\nwant %s", names, got, want)
		}
	}
}

func TestComparisonHoldsOnlyDifferences(t *testing.T) {
	past, live := differingShop(t)
	backup := &source{Set: past}
	before, _, err := Comparison{Before: backup, After: &source{Set: live}, Sink: event.Discard}.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if got, want := slices.Sorted(slices.Values(backup.fetched)), strings.Fields("db db-0 edited password rewritten"); !slices.Equal(got, want) {
		t.Errorf("it has fetched %q, want %q", got, want)
	}
	if o := before.byKey[key{"Secret", "shop", "rewritten"}]; o != nil {
		t.Errorf("it holds %s, which has the same content", o.ID())
	}
	if data := before.byKey[key{"Secret", "shop", "password"}].get("data"); data != nil {
		t.Errorf("it holds the data of a deleted Secret: %v", data)
	}
}

func TestListing(t *testing.T) {
	past, _ := differingShop(t)
	for names, want := range map[string]string{
		"":                           "db db-0 edited password rewritten shop untouched web-1",
		"secret configmap/edited":    "edited password rewritten untouched",
		"secret/password secret/old": "the backup has no secret/old",
	} {
		var got []string
		l, err := List(t.Context(), &source{Set: past}, Selection{Namespace: "shop", Names: strings.Fields(names)}, event.Discard)
		if err == nil {
			err = l.Each(t.Context(), func(o *Object) error {
				got = append(got, o.GetName())
				return nil
			})
		}
		if slices.Sort(got); err != nil {
			got = []string{err.Error()}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q: got %q, want %q", names, got, want)
		}
	}
}

func TestComparisonHoldsNoContentOfCustomResources(t *testing.T) {
	const custom = "apiVersion: example.com/v1, kind: Report, metadata: {namespace: shop, name: %s, labels: {a: b}}, %s"
	past := set(t, "kind: Namespace, metadata: {name: shop}", fmt.Sprintf(custom, "plain", "text: long, spec: {a: b}"),
		fmt.Sprintf(custom, "stateful", "spec: {volumes: [{persistentVolumeClaim: {claimName: data}}]}"))
	before, _, err := Comparison{Before: &source{Set: past}, After: &source{Set: set(t)}, Sink: event.Discard}.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	plain, stateful := before.byKey[key{"Report.example.com", "shop", "plain"}], before.byKey[key{"Report.example.com", "shop", "stateful"}]
	if plain.get("text") != nil || plain.get("spec") != nil || plain.GetLabels()["a"] != "b" {
		t.Errorf("it holds %v, want only the metadata", plain.Object)
	}
	if got := claimsOf(before, stateful); len(got) != 1 {
		t.Errorf("the plan would see the claims %v, want one", got)
	}
}
