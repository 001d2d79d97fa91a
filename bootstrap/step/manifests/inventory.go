package manifests

import (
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

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/usermanifest"
)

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
				"kubectl patch configmap -n %s %s -p '{\"data\":{%q:null}}'",
				inventoryTitle, err, metav1.NamespaceSystem, inventoryName, objectsKey)
		}
	}
	m.ran = map[string]bool{}
	for job := range strings.SplitSeq(kept.Data[jobsKey], ",") {
		m.ran[job] = true
	}
	return kinds, true, nil
}
