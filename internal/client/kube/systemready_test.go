package kube

import (
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
)

func TestPodTrouble(t *testing.T) {
	ready := []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionTrue}, {Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	waiting := func(reason, message string) []corev1.ContainerStatus {
		return []corev1.ContainerStatus{{Ready: true}, {State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}}}
	}
	now := metav1.NewTime(time.Unix(1, 0))
	owned := func(kind string, phase corev1.PodPhase) corev1.Pod {
		yes := true
		return corev1.Pod{ObjectMeta: metav1.ObjectMeta{OwnerReferences: []metav1.OwnerReference{{Kind: kind, Controller: &yes}}}, Status: corev1.PodStatus{Phase: phase}}
	}
	for name, test := range map[string]struct {
		pod  corev1.Pod
		want string
	}{
		"ready":        {corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodRunning, Conditions: ready}}, ""},
		"done":         {corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodSucceeded}}, ""},
		"on its way":   {corev1.Pod{ObjectMeta: metav1.ObjectMeta{DeletionTimestamp: &now}, Status: corev1.PodStatus{ContainerStatuses: waiting("CrashLoopBackOff", "")}}, ""},
		"fresh":        {corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodPending}}, "not ready"},
		"failed":       {corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodFailed}}, "not ready"},
		"not yet":      {corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}}}, "not ready"},
		"no image":     {corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: waiting("ErrImageNeverPull", "not present")}}, "ErrImageNeverPull not present"},
		"being made":   {corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: waiting("ContainerCreating", "")}}, "ContainerCreating"},
		"in a loop":    {corev1.Pod{Status: corev1.PodStatus{Conditions: ready, ContainerStatuses: waiting("CrashLoopBackOff", "back-off 10s")}}, "CrashLoopBackOff back-off 10s"},
		"no condition": {corev1.Pod{}, "not ready"},
		"no node": {corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{
			Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "0/1 nodes are available: 1 node(s) had untolerated taint {node.kubernetes.io/disk-pressure: }.",
		}}}}, "not scheduled: 0/1 nodes are available: 1 node(s) had untolerated taint {node.kubernetes.io/disk-pressure: }."},

		"evicted, a Deployment's": {owned("ReplicaSet", corev1.PodFailed), ""},
		"evicted, a DaemonSet's":  {owned("DaemonSet", corev1.PodFailed), ""},
		"a failed Job's":          {owned("Job", corev1.PodFailed), ""},
		"a Job's that begins":     {owned("Job", corev1.PodPending), ""},
		"a Deployment's to be":    {owned("ReplicaSet", corev1.PodPending), "not ready"},
		"a failed static one":     {owned("Node", corev1.PodFailed), "not ready"},
	} {
		if got := podNotReadyReason(&test.pod); got != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}

func TestDaemonReady(t *testing.T) {
	for name, test := range map[string]struct {
		generation int64
		status     appsv1.DaemonSetStatus
		want       bool
	}{
		"ready":            {2, appsv1.DaemonSetStatus{ObservedGeneration: 2, DesiredNumberScheduled: 3, UpdatedNumberScheduled: 3, NumberReady: 3}, true},
		"not seen":         {2, appsv1.DaemonSetStatus{ObservedGeneration: 1, DesiredNumberScheduled: 3, UpdatedNumberScheduled: 3, NumberReady: 3}, false},
		"rolling":          {2, appsv1.DaemonSetStatus{ObservedGeneration: 2, DesiredNumberScheduled: 3, UpdatedNumberScheduled: 1, NumberReady: 3}, false},
		"one is missing":   {2, appsv1.DaemonSetStatus{ObservedGeneration: 2, DesiredNumberScheduled: 3, UpdatedNumberScheduled: 3, NumberReady: 2}, false},
		"nowhere to be as": {1, appsv1.DaemonSetStatus{ObservedGeneration: 1}, false},
	} {
		d := &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Generation: test.generation}, Status: test.status}
		if got := daemonReady(d); got != test.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestNotReady(t *testing.T) {
	with := func(s corev1.ConditionStatus) *corev1.Node {
		return &corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{
			{Type: corev1.NodeDiskPressure, Status: corev1.ConditionTrue}, {Type: corev1.NodeReady, Status: s, Message: "why"},
		}}}
	}
	for want, n := range map[string]*corev1.Node{"": with(corev1.ConditionTrue), "why": with(corev1.ConditionUnknown), "no Ready condition yet": {}} {
		if got := NotReadyReason(n); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	silent := with(corev1.ConditionUnknown)
	silent.Status.Conditions[1].Message = ""
	if got := NotReadyReason(silent); got != "Ready is Unknown" {
		t.Errorf("without a message: %q", got)
	}
}

func TestInfo(t *testing.T) {
	n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "w-1"}, Spec: corev1.NodeSpec{Unschedulable: true}, Status: corev1.NodeStatus{
		Addresses: []corev1.NodeAddress{{Type: corev1.NodeHostName, Address: "w-1"}, {Type: corev1.NodeInternalIP, Address: "10.0.0.21"}},
		Conditions: []corev1.NodeCondition{
			{Type: corev1.NodeDiskPressure, Status: corev1.ConditionTrue}, {Type: corev1.NodePIDPressure, Status: corev1.ConditionFalse},
			{Type: corev1.NodeMemoryPressure, Status: corev1.ConditionUnknown}, {Type: corev1.NodeReady, Status: corev1.ConditionTrue},
		},
		NodeInfo: corev1.NodeSystemInfo{KubeletVersion: "v1.30.3", ContainerRuntimeVersion: "containerd://2.4.2", OSImage: "Debian", KernelVersion: "6.1"},
	}}
	got := info(n, 7)
	if got.Address != "10.0.0.21" || got.Version != "1.30.3" || got.Runtime != "containerd 2.4.2" || got.Pods != 7 || !got.Cordoned || got.NotReady != "" ||
		len(got.Conditions) != 2 || got.Conditions[0] != "DiskPressure" || got.Conditions[1] != "MemoryPressure" {
		t.Errorf("%+v", got)
	}
}

// TestFew leaves the caller's list as it is.
func TestFew(t *testing.T) {
	for _, test := range []struct {
		count int
		want  string
	}{{0, ""}, {1, "a"}, {3, "a; b; c"}, {4, "a; b; c; d"}, {6, "a; b; c; and 3 more"}} {
		all := []string{"a", "b", "c", "d", "e", "f"}
		if got := summarize(all[:test.count]); got != test.want {
			t.Errorf("%d: %q, want %q", test.count, got, test.want)
		}
		if all[3] != "d" {
			t.Errorf("%d: the list became %v", test.count, all)
		}
	}
}

// TestSystemReady: leftovers of the past keep nothing waiting, and do not stand in for what a controller lacks.
func TestSystemReady(t *testing.T) {
	yes, replicas := true, int32(2)
	evicted := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "coredns-1", OwnerReferences: []metav1.OwnerReference{{Kind: "ReplicaSet", Controller: &yes}}},
		Status:     corev1.PodStatus{Phase: corev1.PodFailed, Reason: "Evicted"},
	}
	deployment := func(ready int32) *appsv1.Deployment {
		return &appsv1.Deployment{
			ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "coredns"}, Spec: appsv1.DeploymentSpec{Replicas: &replicas},
			Status: appsv1.DeploymentStatus{UpdatedReplicas: 2, ReadyReplicas: ready},
		}
	}
	if err := (&Client{Typed: fake.NewClientset(evicted, deployment(2))}).CheckSystemReady(t.Context()); err != nil {
		t.Errorf("an evicted pod that was replaced: %v", err)
	}
	err := (&Client{Typed: fake.NewClientset(evicted, deployment(1))}).CheckSystemReady(t.Context())
	if err == nil || err.Error() != "kube-system: Deployment coredns: 1 of 2 ready" {
		t.Errorf("one that was not: %v", err)
	}
	broken := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "mine-x1", GenerateName: "mine-"}}
	static := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "etcd-cp-1", Annotations: map[string]string{corev1.MirrorPodAnnotationKey: "1"}}}
	for want, pod := range map[string]*corev1.Pod{"": broken, "kube-system: pod etcd-cp-1: not ready": static} {
		client := &Client{Typed: fake.NewClientset(pod, deployment(2))}
		if err := client.CheckSystemReady(t.Context(), "coredns"); (err == nil) != (want == "") || err != nil && err.Error() != want {
			t.Errorf("%s beside coredns: %v, want %q", pod.Name, err, want)
		}
		if client.CheckSystemReady(t.Context()) == nil {
			t.Errorf("%s is not told of", pod.Name)
		}
	}
}

func TestNewMirrorPodIsNoProblem(t *testing.T) {
	now := time.Now()
	mirror := map[string]string{corev1.MirrorPodAnnotationKey: "1"}
	notReady := []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
	for name, tc := range map[string]struct {
		annotations map[string]string
		age         time.Duration
		conditions  []corev1.PodCondition
		healthy     bool
	}{
		"its status is due":     {mirror, 9 * time.Second, nil, true},
		"its status never came": {mirror, 2 * time.Minute, nil, false},
		"it is not ready":       {mirror, time.Second, notReady, false},
		"it is no mirror pod":   {nil, time.Second, nil, false},
	} {
		pod := corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: "kube-system", Name: "kube-scheduler-cp-1", Annotations: tc.annotations,
				CreationTimestamp: metav1.NewTime(now.Add(-tc.age)),
			},
			Status: corev1.PodStatus{Phase: corev1.PodPending, Conditions: tc.conditions},
		}
		o := &Overview{Pods: corev1.PodList{Items: []corev1.Pod{pod}}}
		if err := o.CheckSystemReady(nil, now); (err == nil) != tc.healthy {
			t.Errorf("%s: got %v, want healthy = %v", name, err, tc.healthy)
		}
	}
}

// TestSystemRunsOn: a workload that is in trouble is known again by its next pod, and by that of its next template.
func TestSystemRunsOn(t *testing.T) {
	pod := func(name, generated, hash string) *Client {
		return &Client{Typed: fake.NewClientset(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: name, GenerateName: generated, Labels: map[string]string{"pod-template-hash": hash}}})}
	}
	for name, pods := range map[string][2]*Client{
		"kube-proxy":     {pod("kube-proxy-x1", "kube-proxy-", ""), pod("kube-proxy-y2", "kube-proxy-", "")},
		"metrics-server": {pod("metrics-server-77-x1", "metrics-server-77-", "77"), pod("metrics-server-88-y2", "metrics-server-88-", "88")},
		"etcd-cp-1":      {pod("etcd-cp-1", "", ""), pod("etcd-cp-1", "", "")},
	} {
		troubled, err := pods[0].CheckSystemPodsOn(t.Context(), "cp-1")
		if err == nil || !slices.Equal(troubled, []string{name}) || !strings.Contains(err.Error(), ": not ready") {
			t.Errorf("%s before: %q, %v", name, troubled, err)
		}
		if _, err := pods[1].CheckSystemPodsOn(t.Context(), "cp-1", troubled...); err != nil {
			t.Errorf("%s after: %v", name, err)
		}
		if _, err := pods[1].CheckSystemPodsOn(t.Context(), "cp-1", "another"); err == nil {
			t.Errorf("%s is excused for another's sake", name)
		}
	}
}

func TestTheAnswerOfReadyzIsToldByWhatFails(t *testing.T) {
	said := "[+]ping ok\n[+]etcd ok\n[-]poststarthook/rbac/bootstrap-roles failed: reason withheld\n[-]autoregister-completion failed: reason withheld\nreadyz check failed\n"
	if got := summarize(failingChecks(said)); got != "rbac/bootstrap-roles; autoregister-completion" {
		t.Errorf("got %q", got)
	}
	if got := failingChecks("Unauthorized"); len(got) > 0 {
		t.Errorf("got %q", got)
	}
}

// In each case, one replica of CoreDNS is unschedulable. apply must wait for it only if waiting can help.
func TestSystemReadyWithDisplacedReplica(t *testing.T) {
	replica := func(node, hash string, condition corev1.PodCondition) *corev1.Pod {
		prefix := "coredns-" + hash + "-"
		return &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: "kube-system", Name: prefix + node, GenerateName: prefix, Labels: map[string]string{"pod-template-hash": hash},
			},
			Spec: corev1.PodSpec{NodeName: node}, Status: corev1.PodStatus{Conditions: []corev1.PodCondition{condition}},
		}
	}
	node := func(name string, spec corev1.NodeSpec) *corev1.Node {
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: spec}
	}
	ready := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionTrue}
	pending := replica("", "new", corev1.PodCondition{
		Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable,
	})
	current, old, leaving := replica("cp-1", "new", ready), replica("cp-1", "old", ready), replica("cp-1", "new", ready)
	leaving.DeletionTimestamp = new(metav1.Now())
	worker, free := node("w-1", corev1.NodeSpec{}), node("w-2", corev1.NodeSpec{})
	drained := node("w-1", corev1.NodeSpec{Unschedulable: true})
	tainted := node("w-2", corev1.NodeSpec{Taints: []corev1.Taint{{Key: "gpu", Effect: corev1.TaintEffectNoSchedule}}})

	type objects = []runtime.Object
	for name, test := range map[string]struct {
		objects                  objects
		away                     []string
		replicas, updated, ready int32
		want                     bool
	}{
		"the worker is drained":          {objects{drained, current}, nil, 2, 2, 1, true},
		"the worker is skipped":          {objects{worker, current}, []string{"w-1"}, 2, 2, 1, true},
		"only an old replica is ready":   {objects{drained, old}, nil, 2, 1, 1, false},
		"the other worker has a taint":   {objects{drained, tainted, current}, nil, 2, 2, 1, true},
		"the other worker could take it": {objects{drained, free, current}, nil, 2, 2, 1, false},
		"the ready replica terminates":   {objects{drained, leaving}, nil, 2, 2, 1, false},
		"no node is missing":             {objects{tainted, current}, nil, 2, 2, 1, false},
		"no replica is ready":            {objects{drained}, nil, 1, 1, 0, false},
		"the only ready replica is away": {objects{drained, current}, []string{"cp-1"}, 2, 2, 1, false},
		"a third replica is missing":     {objects{drained, current}, nil, 3, 3, 1, false},
	} {
		client := &Client{Typed: fake.NewClientset(append(test.objects, pending, node("cp-1", corev1.NodeSpec{}), &appsv1.Deployment{
			ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "coredns"}, Spec: appsv1.DeploymentSpec{Replicas: &test.replicas},
			Status: appsv1.DeploymentStatus{Replicas: test.replicas, UpdatedReplicas: test.updated, ReadyReplicas: test.ready},
		})...)}
		if err := client.CheckSystemReadyExcept(t.Context(), test.away, "coredns"); (err == nil) != test.want {
			t.Errorf("%s: %v, want ready: %t", name, err, test.want)
		}
	}
}
