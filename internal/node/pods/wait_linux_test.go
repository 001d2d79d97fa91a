package pods

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/nodetest"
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

// TestNudge: the manifest changes for a moment, and is what it was before.
func TestNudge(t *testing.T) {
	m := nodetest.New(t)
	const text = "apiVersion: v1\nkind: Pod\nmetadata:\n  name: etcd\n  uid: 0123\nspec:\n  priority: 2000001000\n  containers:\n  - name: etcd\n"
	path := layout.Manifests + "/etcd.yaml"
	nodetest.Write(t, m, path, text)
	done := make(chan error)
	go func() { done <- nudge(t.Context(), m, []string{"etcd", "gone"}) }()
	seen := map[string]bool{}
	for ended := false; !ended; {
		select {
		case err := <-done:
			if err != nil {
				t.Fatal(err)
			}
			ended = true
		case <-time.After(5 * time.Millisecond):
			seen[nodetest.Read(t, m, path)] = true
		}
	}
	delete(seen, text) // which is seen before and after, or only at the end
	if len(seen) != 1 || nodetest.Read(t, m, path) != text || nodetest.Has(m, layout.Manifests+"/gone.yaml") {
		t.Errorf("%v", seen)
	}
}

func TestLogTailSince(t *testing.T) {
	path := filepath.Join(t.TempDir(), "0.log")
	log := "cut off\n2026-01-01T10:00:00.5Z stderr F forbidden\n2026-01-01T10:05:00Z stderr F all is well\n"
	if err := os.WriteFile(path, []byte(log), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := LogTailSince(path, time.Date(2026, 1, 1, 10, 1, 0, 0, time.UTC)); err != nil || got != "all is well" {
		t.Errorf("got %q, %v", got, err)
	}
}
