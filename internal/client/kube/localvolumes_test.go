package kube

import (
	"maps"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
)

func TestStrandedClaims(t *testing.T) {
	volume := func(claim string, phase corev1.PersistentVolumePhase, key string, values ...string) *corev1.PersistentVolume {
		v := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: claim}}
		v.Spec.ClaimRef, v.Status.Phase = &corev1.ObjectReference{Namespace: "shop", Name: claim}, phase
		if key != "" {
			in := []corev1.NodeSelectorRequirement{{Key: key, Operator: corev1.NodeSelectorOpIn, Values: values}}
			terms := []corev1.NodeSelectorTerm{{MatchExpressions: in}}
			v.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: terms}}
		}
		return v
	}
	const hostname, zone, bound = corev1.LabelHostname, corev1.LabelTopologyZone, corev1.VolumeBound
	node := func(name, in string) *corev1.Node {
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{hostname: name, zone: in}}}
	}
	client := &Client{Typed: fake.NewClientset(node("stays", "a"), node("leaves", "b"),
		volume("local", bound, hostname, "leaves"), volume("last-of-zone", bound, zone, "b"),
		volume("without-node", bound, hostname, "deleted"), volume("replicated", bound, hostname, "leaves", "stays"),
		volume("other", bound, hostname, "stays"), volume("nfs", bound, ""),
		volume("released", corev1.VolumeReleased, hostname, "leaves"))}
	got, err := client.StrandedClaims(t.Context(), []string{"leaves", "deleted"})
	want := map[string][]string{"leaves": {"shop/last-of-zone", "shop/local"}, "deleted": {"shop/without-node"}}
	if err != nil || !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}
