package manifests

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/slipway/slipway/internal/base/sanitize"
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
	return fmt.Sprintf("To hand it over instead: `kubectl label namespace %s %s=%s`", o.GetNamespace(), handOverLabel,
		handOverAllowed)
}

// dispute is an object that apply overwrites or deletes, although another tool has applied it. Only the operator can
// tell a tool that was meant to take over from a tenant who poses as one.
type dispute struct {
	object *unstructured.Unstructured
	what   string // what happens to it, and who has applied it
}

// overwrittenTools returns the other tools whose values the change to the declared object o may overwrite. There are
// none where o may be handed over.
func (own *ownership) overwrittenTools(
	ctx context.Context, client *kube.Client, o *unstructured.Unstructured, c kube.Change,
) ([]string, error) {
	if own.trusts(o) || c.Create {
		return nil, nil
	}
	if len(c.ConflictingManagers) > 0 {
		return c.ConflictingManagers, nil
	}
	live, err := client.Get(ctx, o)
	switch {
	case apierrors.IsNotFound(err) || err != nil && refusal(err) != "" && c.After == "":
		// the plan already warns of the refusal
		return nil, nil
	case err != nil:
		return nil, err
	case c.After != "" && slices.Contains(kube.Appliers(live), kube.ManifestFieldManager): // the API has found no conflict
		return nil, nil
	}
	return kube.OtherAppliers(live), nil
}

// Disputes lists the objects that an apply overwrites or deletes although another tool has applied them.
type Disputes []dispute

// Risks returns a risk for each namespace in which apply overwrites or deletes objects that another tool has applied.
// It names the objects, the tools, and the command that hands the objects over.
func (all Disputes) Risks() (risks []string) {
	objects, remedies := map[string][]string{}, map[string]string{}
	for _, d := range all {
		namespace := d.object.GetNamespace()
		objects[namespace] = append(objects[namespace], sanitize.Line(kube.ID(d.object)+" is "+d.what))
		remedies[namespace] = handOverRemedy(d.object)
	}
	for _, namespace := range slices.Sorted(maps.Keys(objects)) {
		risks = append(risks, strings.Join(objects[namespace], "; ")+". "+remedies[namespace])
	}
	return risks
}

// Which objects are of the manifests is known as for kubectl's apply sets: each has a label, and a ConfigMap names the
// kinds among them.
// https://github.com/kubernetes/enhancements/tree/master/keps/sig-cli/3659-kubectl-apply-prune
// The ConfigMap also lists the objects themselves: see ownership.
const (
	partOf         = "applyset.kubernetes.io/part-of"
	kindsKey       = "applyset.kubernetes.io/contains-group-kinds"
	inventoryName  = "slipway-manifests"
	jobsKey        = "jobs"    // in the ConfigMap's data: see isSelfDeletingJob
	objectsKey     = "objects" // in the ConfigMap's data: ownership.uids as JSON
	inventoryTitle = "ConfigMap " + metav1.NamespaceSystem + "/" + inventoryName
)

// setID returns the ID of the apply set, which is derived from the name of the inventory.
func setID() string {
	sum := sha256.Sum256([]byte(inventoryName + "." + metav1.NamespaceSystem + ".ConfigMap."))
	return "applyset-" + base64.RawURLEncoding.EncodeToString(sum[:]) + "-v1"
}

// inventory returns the ConfigMap that lists the declared objects, and those in left, which are not deleted yet.
func (m *Manifests) inventory(left []removedObject) *unstructured.Unstructured {
	kinds, namespaces, jobs := map[string]bool{}, map[string]bool{}, map[string]bool{}
	uids := map[string]types.UID{}
	add := func(o *unstructured.Unstructured) {
		kinds[o.GroupVersionKind().GroupKind().String()] = true
		if n := o.GetNamespace(); n != "" && n != metav1.NamespaceSystem {
			namespaces[n] = true
		}
	}
	for _, o := range m.objects {
		add(o.Unstructured)
		uids[usermanifest.Key(o.Unstructured)] = m.owned.uids[usermanifest.Key(o.Unstructured)]
		if m.hasRun(o.Unstructured) {
			jobs[digest(o.Unstructured)] = true
		}
	}
	for _, kind := range m.unlisted {
		kinds[kind.String()] = true
	}
	for key, uid := range m.owned.uids {
		if kind, _, _ := parseKey(key); slices.Contains(m.unlisted, kind) {
			uids[key] = uid
		}
	}
	for _, l := range left {
		add(l.Unstructured)
		uids[usermanifest.Key(l.Unstructured)] = "" // the next apply must find it, or it would delete its namespace
		if l.whyKept == "" {
			uids[usermanifest.Key(l.Unstructured)] = l.GetUID()
		}
	}
	annotations := map[string]string{"applyset.kubernetes.io/tooling": "slipway/v1", kindsKey: joined(kinds)}
	if len(namespaces) > 0 {
		annotations["applyset.kubernetes.io/additional-namespaces"] = joined(namespaces)
	}
	o := &unstructured.Unstructured{}
	o.SetAPIVersion("v1")
	o.SetKind("ConfigMap")
	o.SetNamespace(metav1.NamespaceSystem)
	o.SetName(inventoryName)
	o.SetLabels(map[string]string{"applyset.kubernetes.io/id": setID()})
	o.SetAnnotations(annotations)
	list, _ := json.MarshalIndent(uids, "", "") // a map of strings always encodes
	data := map[string]any{objectsKey: string(list)}
	if len(jobs) > 0 {
		data[jobsKey] = joined(jobs)
	}
	o.Object["data"] = data
	return o
}

func writeInventory(ctx context.Context, client *kube.Client, inventory *unstructured.Unstructured) error {
	return client.Apply(ctx, []*unstructured.Unstructured{inventory})
}

func joined(set map[string]bool) string { return strings.Join(slices.Sorted(maps.Keys(set)), ",") }

// readInventory reads the kinds and UIDs of the applied objects, and which Jobs ran. There is none where no manifests
// were ever applied.
func (m *Manifests) readInventory(
	ctx context.Context, client *kube.Client,
) (kinds []schema.GroupKind, there bool, err error) {
	kept, err := client.Typed.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, inventoryName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	for kind := range strings.SplitSeq(kept.Annotations[kindsKey], ",") {
		if kind != "" {
			kinds = append(kinds, schema.ParseGroupKind(kind))
		}
	}
	if m.owned.stored = kept.Data[objectsKey]; m.owned.stored != "" {
		if err := json.Unmarshal([]byte(m.owned.stored), &m.owned.uids); err != nil {
			return nil, false, fmt.Errorf("%s is damaged: %w; remove its list of objects: "+
				"`kubectl patch configmap -n %s %s -p '{\"data\":{%q:null}}'`",
				inventoryTitle, err, metav1.NamespaceSystem, inventoryName, objectsKey)
		}
	}
	m.ran = map[string]bool{}
	for job := range strings.SplitSeq(kept.Data[jobsKey], ",") {
		m.ran[job] = true
	}
	return kinds, true, nil
}
