package kube

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestKnowsStaticPods(t *testing.T) {
	pod := func(name, source string, phase corev1.PodPhase) corev1.Pod {
		return corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: map[string]string{"kubernetes.io/config.source": source}}, Status: corev1.PodStatus{Phase: phase}}
	}
	for name, test := range map[string]struct {
		pods []corev1.Pod
		want string
	}{
		"all":          {[]corev1.Pod{pod("etcd", "file", corev1.PodRunning), pod("web", "api", corev1.PodPending)}, ""},
		"one is new":   {[]corev1.Pod{pod("etcd", "file", corev1.PodRunning), pod("api", "file", corev1.PodPending)}, `"api"`},
		"none is read": {[]corev1.Pod{pod("web", "api", corev1.PodRunning)}, "not read"},
	} {
		err := knowsStaticPods(test.pods)
		if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: %v, want %q", name, err, test.want)
		}
	}
}
