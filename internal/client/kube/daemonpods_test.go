package kube

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"
)

func TestRollDaemonSetWithoutDeadNode(t *testing.T) {
	for _, c := range []struct {
		pods          string // on w-0 and the following nodes; w-0 and w-4 are away
		deleted       []string
		share         string // maxUnavailable
		rolled, ready bool
	}{
		{pods: "old,terminating old old", deleted: []string{"w-1"}},
		{pods: "old,terminating old old", share: "50%", rolled: true}, // the controller goes on
		{pods: "old,terminating old old old old,terminating", share: "50%", deleted: []string{"w-1", "w-2"}},
		{pods: "old,terminating new old", deleted: []string{"w-2"}},
		{pods: "old,terminating new,starting old"},
		{pods: "old,terminating old,terminating old"},
		{pods: "old,terminating old"},
		{pods: "old old old", rolled: true}, // the controller is not blocked yet
		{pods: "old,terminating new new,starting", rolled: true},
		{pods: "old,terminating new new", rolled: true, ready: true},
	} {
		meta := metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: "proxy", UID: "proxy"}
		d := &appsv1.DaemonSet{ObjectMeta: meta, Status: appsv1.DaemonSetStatus{DesiredNumberScheduled: 3}}
		d.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": "proxy"}}
		if c.share != "" {
			d.Spec.UpdateStrategy.RollingUpdate = &appsv1.RollingUpdateDaemonSet{MaxUnavailable: new(intstr.FromString(c.share))}
		}
		owned := func(name, revision string) metav1.ObjectMeta {
			return metav1.ObjectMeta{Namespace: d.Namespace, Name: name, GenerateName: "proxy-",
				Labels:          map[string]string{"app": "proxy", appsv1.DefaultDaemonSetUniqueLabelKey: revision},
				OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(d, d.GroupVersionKind())}}
		}
		objects := []runtime.Object{d, &appsv1.ControllerRevision{ObjectMeta: owned("new", "new"), Revision: 2}}
		for i, text := range strings.Fields(c.pods) {
			revision, state, _ := strings.Cut(text, ",")
			p := &corev1.Pod{ObjectMeta: owned(fmt.Sprint("w-", i), revision)}
			switch p.Spec.NodeName = p.Name; state {
			case "terminating":
				p.DeletionTimestamp = new(metav1.Now())
			case "":
				p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
				d.Status.NumberReady++
			}
			if objects = append(objects, p); revision == "new" {
				d.Status.UpdatedNumberScheduled++
			}
		}
		api, away := fake.NewClientset(objects...), []string{"w-0", "w-4"}
		client := &Client{Typed: api}
		if err := client.CheckSystemReadyExcept(t.Context(), away); (err == nil) != c.ready {
			t.Errorf("%s: readiness: %v", c.pods, err)
		}
		err := client.RollDaemonSetWithout(t.Context(), d.Namespace, d.Name, away)
		var deleted []string
		for _, a := range api.Actions() {
			if a.GetVerb() == "delete" {
				deleted = append(deleted, a.(k8stesting.DeleteAction).GetName())
			}
		}
		if (err == nil) != c.rolled || !slices.Equal(deleted, c.deleted) {
			t.Errorf("%s: deleted %q, %v", c.pods, deleted, err)
		}
	}
}

// Only pods that know the node's address and come back are deleted.
func TestDeleteHostNetworkPods(t *testing.T) {
	clientset := fake.NewClientset()
	pods := clientset.CoreV1().Pods("default")
	for name, owner := range map[string]string{
		"daemon": "DaemonSet", "replica": "ReplicaSet", "job": "Job", "static": "Node", "bare": "", "ordinary": "DaemonSet",
	} {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PodSpec{NodeName: "w-1", HostNetwork: name != "ordinary"}}
		if owner != "" {
			p.OwnerReferences = []metav1.OwnerReference{{Kind: owner, Controller: new(true)}}
		}
		if _, err := pods.Create(t.Context(), p, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	if err := (&Client{Typed: clientset}).DeleteHostNetworkPods(t.Context(), "", "w-1"); err != nil {
		t.Fatal(err)
	}
	list, err := pods.List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	var left []string
	for _, p := range list.Items {
		left = append(left, p.Name)
	}
	if slices.Sort(left); !slices.Equal(left, []string{"bare", "job", "ordinary", "static"}) {
		t.Errorf("left are %v", left)
	}
}
