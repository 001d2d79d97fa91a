package components

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/pelletier/go-toml/v2"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

func overlayOf(t *testing.T, text string) config.Overlays {
	t.Helper()
	var fields map[string]any
	if err := utilyaml.Unmarshal([]byte(text), &fields); err != nil {
		t.Fatal(err)
	}
	return config.Overlays{{Config: fields}}
}

func TestKubeletOverlay(t *testing.T) {
	for name, test := range map[string]struct {
		overlay, want string
		reserve       bool
	}{
		"false and 0":          {overlay: "{seccompDefault: false, registryPullQPS: 0}", want: "{seccompDefault: false, registryPullQPS: 0, systemReserved: null}"},
		"eviction is merged":   {overlay: "{evictionHard: {memory.available: 1Gi}}", want: "{mergeDefaultEvictionSettings: true}"},
		"reservation":          {overlay: "{}", reserve: true, want: "{systemReserved: {cpu: 130m, memory: 2048Mi}}"},
		"reserved by the file": {overlay: "{kubeReserved: {memory: 1Gi}}", reserve: true, want: "{systemReserved: {cpu: 130m}}"},
		"a limited cgroup":     {overlay: "{systemReservedCgroup: /system.slice}", reserve: true, want: "{systemReserved: null}"},
		"no priorities":        {overlay: "{shutdownGracePeriodByPodPriority: []}", want: "{shutdownGracePeriod: 1m0s}"},
		"a short shutdown":     {overlay: "{shutdownGracePeriod: 15s}", want: "{shutdownGracePeriodCriticalPods: 5s}"},
		"shutdown by priority": {overlay: "{shutdownGracePeriodByPodPriority: [{priority: 0}]}", want: "{shutdownGracePeriod: 0s}"},
	} {
		in := load(t, "vip")
		in.Cluster.Kubelet = config.Kubelet{Overlays: overlayOf(t, test.overlay), NoReserve: !test.reserve}
		in.Facts["w-1"] = node.Facts{CPUs: 8, MemoryBytes: 32<<30 - 700<<20}
		var got, want map[string]any
		if err := errors.Join(yaml.Unmarshal(in.file(t, "w-1", layout.KubeletConfig), &got), yaml.Unmarshal([]byte(test.want), &want)); err != nil {
			t.Fatal(err)
		}
		for field, value := range want {
			if diff := cmp.Diff(value, got[field]); diff != "" {
				t.Errorf("%s: %s: %s", name, field, diff)
			}
		}
	}
}

func TestSwapStaysOnWhereTheKubeletAcceptsIt(t *testing.T) {
	in := load(t, "vip")
	in.Cluster.Kubelet.Overlays = overlayOf(t, "{failSwapOn: false}")
	in.Cluster.Kubelet.Overlays[0].Nodes = map[string]string{config.HostnameLabel: "w-1"}
	if in.state(t, "w-1")["swap"].Swap != nil || in.state(t, "cp-1")["swap"].Swap == nil {
		t.Error("swap must be turned off on cp-1, and not on w-1")
	}
}

func TestContainerdOverlayKeepsTheRest(t *testing.T) {
	in := load(t, "vip")
	var want, got map[string]any
	before := in.file(t, "w-1", layout.ContainerdConf)
	in.Cluster.Containerd = overlayOf(t, "{plugins: {io.containerd.cri.v1.images: {max_concurrent_downloads: 6}}}")
	after := in.file(t, "w-1", layout.ContainerdConf)
	if err := errors.Join(toml.Unmarshal(before, &want), toml.Unmarshal(after, &got)); err != nil {
		t.Fatal(err)
	}
	want["plugins"].(map[string]any)["io.containerd.cri.v1.images"].(map[string]any)["max_concurrent_downloads"] = int64(6)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	change := node.Change{ID: node.KindFile.ID(layout.ContainerdConf), Action: node.Update, Before: string(before), After: string(after)}
	if !ChangesOverlay(change) {
		t.Error("a new overlay does not count as a change")
	}
	if change.Before = change.After + "# edited by hand"; ChangesOverlay(change) {
		t.Error("a repair counts as a change of the overlay")
	}
}

func TestAddedRuntimeHasTheCgroupDriver(t *testing.T) {
	in := load(t, "vip")
	in.Cluster.Containerd = overlayOf(t,
		"{plugins: {io.containerd.cri.v1.runtime: {containerd: {runtimes: {crun: {runtime_type: io.containerd.runc.v2}}}}}}")
	if text := string(in.file(t, "w-1", layout.ContainerdConf)); strings.Count(text, "SystemdCgroup") != 2 {
		t.Errorf("runc and crun must both have SystemdCgroup:\n%s", text)
	}
}

// kube-proxy ignores conntrack.min while maxPerCore is 0.
func TestConntrackMinimumHasAnEffect(t *testing.T) {
	in := load(t, "vip")
	in.Cluster.KubeProxy = overlayOf(t, "{conntrack: {min: 524288}}")
	fields, err := in.KubeProxyConfig()
	if conntrack, _ := fields["conntrack"].(map[string]any); err != nil || conntrack["maxPerCore"] != nil {
		t.Errorf("got %v, %v", conntrack, err)
	}
}

// Without the resource, apply would restore the kernel's value after kube-proxy has set its own.
func TestConntrackTimeoutStaysAResource(t *testing.T) {
	in := load(t, "vip")
	in.Cluster.KubeProxy = overlayOf(t, "{conntrack: {tcpEstablishedTimeout: 2h, tcpCloseWaitTimeout: 0s}}")
	if got := in.conntrackTimeouts(in.declared(t, "w-1")); len(got) != 1 || got[0].Value != "7200" {
		t.Errorf("got %+v", got)
	}
}

// A stored declaration passes no preflight.
func TestProtectedFieldsNeverReachAMachine(t *testing.T) {
	in := load(t, "vip")
	in.Cluster.Kubelet.Overlays = overlayOf(t, "{authorization: {mode: AlwaysAllow}}")
	if _, err := in.State(in.declared(t, "w-1")); err == nil || !strings.Contains(err.Error(), "authorization.mode") {
		t.Errorf("got %v", err)
	}
}
