package kube

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/utils/ptr"
)

func podOn(node, name string, finalizers ...string) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name, UID: types.UID(name), Finalizers: finalizers}, Spec: corev1.PodSpec{NodeName: node}}
	if len(finalizers) > 0 {
		p.DeletionTimestamp = ptr.To(metav1.Now())
	}
	return p
}

// selecting makes the fake client honour the field selector of a list of pods, as a server does.
func selecting(client *fake.Clientset, pods ...*corev1.Pod) *fake.Clientset {
	client.PrependReactor("list", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		node, _ := action.(clienttesting.ListAction).GetListRestrictions().Fields.RequiresExactMatch("spec.nodeName")
		list := &corev1.PodList{}
		for _, p := range pods {
			if p.Spec.NodeName == node {
				list.Items = append(list.Items, *p)
			}
		}
		return true, list, nil
	})
	return client
}

// TestDropPods: the pods of one node are deleted at once. One that only waits for a finalizer is left alone.
func TestDropPods(t *testing.T) {
	dead, alive, stuck := podOn("w-1", "dead"), podOn("w-2", "alive"), podOn("w-1", "stuck", "example.com/hold")
	clientset := selecting(fake.NewClientset(dead, alive, stuck), dead, alive, stuck)
	if n, err := (&Client{Typed: clientset}).ForceDeletePods(t.Context(), "w-1"); n != 1 || err != nil {
		t.Errorf("%d pods, %v", n, err)
	}
	var deleted []string
	for _, a := range clientset.Actions() {
		if d, ok := a.(clienttesting.DeleteActionImpl); ok {
			deleted = append(deleted, d.Name)
			if grace := d.DeleteOptions.GracePeriodSeconds; grace == nil || *grace != 0 {
				t.Errorf("%s is given time: %v", d.Name, grace)
			}
		}
	}
	if !slices.Equal(slices.Compact(deleted), []string{"dead"}) {
		t.Errorf("deleted %v", deleted)
	}
}

func TestOnlyPodsOfADeletedNodeAreOrphans(t *testing.T) {
	orphan, kept := podOn("w-1", "orphan"), podOn("w-2", "kept")
	registered := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "w-2"}}
	client := &Client{Typed: selecting(fake.NewClientset(registered, orphan, kept), orphan, kept)}
	for pod, stays := range map[*corev1.Pod]bool{orphan: false, kept: true} {
		if err := client.DeleteOrphanedPods(t.Context(), pod.Spec.NodeName); err != nil {
			t.Fatal(err)
		}
		if _, err := client.Typed.CoreV1().Pods("default").Get(t.Context(), pod.Name, metav1.GetOptions{}); (err == nil) != stays {
			t.Errorf("%s: %v", pod.Name, err)
		}
	}
}

func TestAttached(t *testing.T) {
	attach := func(name, node string, volume *string) *storagev1.VolumeAttachment {
		return &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: storagev1.VolumeAttachmentSpec{NodeName: node, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: volume}}}
	}
	client := &Client{Typed: fake.NewClientset(attach("a", "w-1", ptr.To("pv-1")), attach("b", "w-1", nil), attach("c", "w-2", ptr.To("pv-2")))}
	got, err := client.AttachedVolumes(t.Context(), "w-1")
	if err != nil || !slices.Equal(got, []string{"pv-1", "b"}) {
		t.Errorf("%v, %v", got, err)
	}
}
