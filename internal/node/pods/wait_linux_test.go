package pods

import (
	"slices"
	"testing"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/slipway/slipway/internal/node"
)

// TestLate: the kubelet is asked to look again only at what it could start, and at etcd first.
func TestLate(t *testing.T) {
	a := node.WaitRequest{Annotation: "inputs", Pods: map[string]string{"etcd": "new", "kube-apiserver": "new", "kube-scheduler": "new"}}
	for name, test := range map[string]struct {
		etcd, apiserver, scheduler string // inputs of those that run; "" for none
		want                       []string
	}{
		"nothing changes":         {"new", "new", "new", nil},
		"they still run":          {"old", "old", "old", nil},
		"etcd runs on for a bit":  {"old", "", "", nil},
		"all have ended":          {"", "", "", []string{"etcd"}},
		"etcd is back":            {"new", "", "old", []string{"kube-apiserver"}},
		"the API server is first": {"", "new", "new", []string{"etcd"}},
	} {
		var sandboxes []*runtimeapi.PodSandbox
		var containers []*runtimeapi.Container
		for pod, inputs := range map[string]string{"etcd": test.etcd, "kube-apiserver": test.apiserver, "kube-scheduler": test.scheduler} {
			ended := &runtimeapi.PodSandbox{
				Id: pod + "-ended", Metadata: &runtimeapi.PodSandboxMetadata{Name: pod + "-cp-1"}, State: runtimeapi.PodSandboxState_SANDBOX_NOTREADY,
				Annotations: map[string]string{configSource: fromFile, "inputs": "older"},
			}
			sandboxes = append(sandboxes, ended)
			if inputs == "" {
				continue
			}
			sandboxes = append(sandboxes, &runtimeapi.PodSandbox{
				Id: pod, Metadata: ended.Metadata, State: runtimeapi.PodSandboxState_SANDBOX_READY, Annotations: map[string]string{configSource: fromFile, "inputs": inputs},
			})
			containers = append(containers, &runtimeapi.Container{Id: pod, PodSandboxId: pod, State: runtimeapi.ContainerState_CONTAINER_RUNNING})
		}
		if got := compare(a, sandboxes, containers).late(a); !slices.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", name, got, test.want)
		}
	}
}
