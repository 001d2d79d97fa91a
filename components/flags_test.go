package components

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/pelletier/go-toml/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/config/kubeflags"
	"github.com/slipway/slipway/internal/node"
)

func TestFlagsOfTheFile(t *testing.T) {
	in := Input{Cluster: &config.Cluster{Flags: map[string]map[string]string{"kube-scheduler": {"v": "4", "profiling": "true", "a": "b=c"}}}}
	got := in.flagged([]string{"kube-scheduler", "--leader-elect=true", "--profiling=false"})
	if want := []string{"kube-scheduler", "--leader-elect=true", "--profiling=true", "--a=b=c", "--v=4"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	in.Cluster.Flags = map[string]map[string]string{"kube-apiserver": {"enable-admission-plugins": "AlwaysPullImages"}, "etcd": {"feature-gates": "LeaseCheckpoint=true"}}
	if got := in.flagged([]string{"kube-apiserver", "--enable-admission-plugins=NodeRestriction"}); got[1] != "--enable-admission-plugins=NodeRestriction,AlwaysPullImages" {
		t.Errorf("a list that the file adds to: %q", got)
	}
	if got := in.flagged([]string{"etcd", "--feature-gates=CompactHashCheck=true"}); got[1] != "--feature-gates=CompactHashCheck=true,LeaseCheckpoint=true" {
		t.Errorf("feature gates that the file adds to: %q", got)
	}
	if got := in.flagged([]string{"kube-scheduler", "--name=a"}); !slices.Equal(got, []string{"kube-scheduler", "--name=a"}) {
		t.Errorf("a component without flags in the file: %q", got)
	}
}

// TestNoProtectionIsTakenAway: a declaration that was stored in a cluster, or came from an archive, makes no control plane without its protections.
func TestNoProtectionIsTakenAway(t *testing.T) {
	for program, set := range map[string]map[string]string{
		"kube-apiserver":          {"disable-admission-plugins": "NodeRestriction"},
		"kube-controller-manager": {"use-service-account-credentials": "false"},
		"etcd":                    {"client-cert-auth": "false"},
	} {
		in := load(t, "vip")
		in.Cluster.Flags = map[string]map[string]string{program: set}
		if _, err := in.State(in.declared(t, "cp-1")); err == nil || !strings.Contains(err.Error(), program) || !strings.Contains(err.Error(), "slipway export") {
			t.Errorf("%s with %q: %v", program, set, err)
		}
		if _, err := in.State(in.declared(t, "w-1")); err != nil {
			t.Errorf("a worker, which runs no %s: %v", program, err)
		}
	}
}

// TestWhatTheClusterGoesByIsReserved: the file cannot set a flag that holds a path, an address or a name of the cluster's.
func TestWhatTheClusterGoesByIsReserved(t *testing.T) {
	in := load(t, "vip")
	for _, n := range in.Cluster.ControlPlanes()[:1] {
		for _, command := range [][]string{in.apiserverCommand(n), in.etcdCommand(n)} {
			for _, arg := range command[1:] {
				name, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
				if name == "audit-log-path" || !strings.ContainsAny(value, "/") && !strings.Contains(value, n.Address.String()) {
					continue
				}
				if kubeflags.Refusal(command[0], name, value) == "" {
					t.Errorf("%s --%s=%s can be set in the file", command[0], name, value)
				}
			}
		}
	}
}

// TestOwnFlagsAreKnown: every program takes the flags that Slipway gives it, in each version that it installs, and none of them is on its way out.
func TestOwnFlagsAreKnown(t *testing.T) {
	releases, err := kubeflags.Kubernetes()
	if err != nil {
		t.Fatal(err)
	}
	each(t, func(t *testing.T, in *Input, n config.Node) {
		lines := map[string][]string{"kubelet": append(in.kubeletArgs(n), "--config=")}
		for _, r := range in.state(t, n.Name) {
			for _, line := range commands(t, r) {
				lines[line[0]] = line[1:]
			}
		}
		if n.Role == config.ControlPlane && len(lines) < 5 {
			t.Fatalf("only the command lines %q", lines)
		}
		for program, args := range lines {
			for _, r := range releases {
				if program == "etcd" {
					etcd, err := kubeflags.Etcd(r.Version + ".0")
					if err != nil {
						t.Fatal(err)
					}
					r = etcd
				}
				checkFlags(t, r, program, args)
			}
		}
	})
	for _, r := range releases {
		checkFlags(t, r, "kube-proxy", []string{"--config=", "--hostname-override="})
	}
}

// commands are those of a static pod's containers that are upstream's.
func commands(t *testing.T, r node.Resource) (out [][]string) {
	t.Helper()
	if r.File == nil || !strings.HasPrefix(r.File.Path, layout.Manifests) {
		return nil
	}
	var pod corev1.Pod
	if err := yaml.Unmarshal(r.File.Content, &pod); err != nil {
		t.Fatal(err)
	}
	for _, c := range pod.Spec.Containers {
		if slices.Contains([]string{"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"}, c.Name) {
			out = append(out, append(c.Command, c.Args...))
		}
	}
	return out
}

func checkFlags(t *testing.T, r *kubeflags.Release, program string, args []string) {
	t.Helper()
	for _, arg := range args {
		name, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		if name == "feature-gates" {
			for _, s := range kubeflags.ParseGates(value) {
				if _, known := r.Gates[s.Gate]; !known {
					t.Errorf("%s of release %s has no feature gate %s", program, r.Version, s.Gate)
				}
			}
		}
		if !r.Has(program, name) {
			t.Errorf("%s of release %s has no flag --%s", program, r.Version, name)
		}
		if said := r.Programs[program][name]; said != "" && !suffered(program, name) {
			t.Errorf("--%s of %s of release %s: %s", name, program, r.Version, said)
		}
	}
}

// suffered are old flags that have nothing yet to take their place: a scheduler without a file of its own settings is told by these.
func suffered(program, flag string) bool {
	return program == "kube-scheduler" && (flag == "kubeconfig" || flag == "profiling")
}

func TestFlagFilesKeepProtections(t *testing.T) {
	const head = "apiVersion: apiserver.config.k8s.io/v1\nkind: "
	const podSecurity = "{apiVersion: pod-security.admission.config.k8s.io/v1, kind: PodSecurityConfiguration, defaults: {enforce: restricted}}"
	for _, c := range []struct {
		program, flag, text, enforce string
		want                         []string // in the file or the manifest
	}{
		{layout.APIServer, flagfile.Admission, head + "AdmissionConfiguration\nplugins: [{name: Mine, configuration: {a: b}}]", "",
			[]string{"name: Mine", "enforce: baseline"}},
		{layout.APIServer, flagfile.Admission, head + "AdmissionConfiguration\nplugins: [{name: PodSecurity, configuration: " + podSecurity + "}]", "",
			[]string{"enforce: restricted", "- kube-system"}},
		{layout.APIServer, flagfile.Authentication, head + "AuthenticationConfiguration\njwt: [{issuer: {url: 'https://mine', audiences: [a]}}]", "",
			[]string{"https://mine", "path: /livez", "one of the cluster's own"}},
		{layout.Scheduler, flagfile.Scheduler, "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\nclientConnection: {kubeconfig: /a, qps: 7}", "",
			[]string{"kubeconfig: /etc/kubernetes/scheduler.conf", "qps: 7", "enableProfiling: false"}},
	} {
		in := load(t, "vip")
		in.Cluster.OIDC, in.Cluster.PodSecurity = nil, config.PodSecurity{Enforce: c.enforce}
		in.Cluster.AddFile(c.program, c.flag, config.FlagFile{})
		if _, err := in.State(in.declared(t, "cp-1")); err == nil {
			t.Errorf("%s: a file without content is dropped", c.flag)
		}
		in.FlagFiles.Add(c.program, c.flag, flagfile.File{Content: []byte(c.text)})
		state, path := in.state(t, "cp-1"), flagfile.Path(c.program, c.flag)
		file, manifest := state["file "+path].File, string(state[string(node.StaticPodID(c.program))].File.Content)
		if !file.Secret || strings.Count(manifest, "--"+c.flag+"=") != 1 {
			t.Errorf("%s: secret: %v\n%s", c.flag, file.Secret, manifest)
		}
		if strings.Count(string(file.Content), "name: PodSecurity") > 1 {
			t.Errorf("PodSecurity is configured twice:\n%s", file.Content)
		}
		for _, want := range append(c.want, "--"+c.flag+"="+path, "mountPath: "+flagfile.Dir(c.program)) {
			if !strings.Contains(string(file.Content)+manifest, want) {
				t.Errorf("%s: no %q in:\n%s", c.flag, want, file.Content)
			}
		}
	}
}

func TestBaselineIsTheDefault(t *testing.T) {
	for _, c := range []struct {
		block config.PodSecurity
		want  string
	}{
		{config.PodSecurity{}, "enforce: baseline"},
		{config.PodSecurity{Warn: "restricted"}, "enforce: baseline"},
		{config.PodSecurity{Enforce: "privileged"}, "enforce: privileged"},
	} {
		in := load(t, "vip")
		in.Cluster.PodSecurity = c.block
		state := in.state(t, "cp-1")
		file, manifest := state["file "+admissionPath].File, state[string(node.StaticPodID(layout.APIServer))].File
		if file == nil || !strings.Contains(string(file.Content), c.want) || !strings.Contains(string(manifest.Content), "-file="+admissionPath) {
			t.Errorf("%+v: the API server does not get %q", c.block, c.want)
		}
	}
}

func TestAddonsThatAreOffAreRetired(t *testing.T) {
	in := load(t, "vip")
	ids := func(objects []*unstructured.Unstructured, err error) map[string]bool {
		if err != nil {
			t.Fatal(err)
		}
		set := map[string]bool{}
		for _, o := range objects {
			set[o.GetKind()+" "+o.GetNamespace()+"/"+o.GetName()] = true
		}
		return set
	}
	before := ids(in.Objects())
	in.Cluster.NoCoreDNS, in.Cluster.NoMetricsServer = true, true
	after, retired := ids(in.Objects()), ids(in.retiredAddons(), nil)
	for id := range before {
		if after[id] == retired[id] {
			t.Errorf("%s: wanted %v, retired %v", id, after[id], retired[id])
		}
	}
	isManaged, err := in.ManagedObjectFilter()
	if err != nil || isManaged(object("v1", "Service", "kube-system", "kube-dns")) {
		t.Errorf("the user cannot bring a DNS of the same name: %v", err)
	}
}

func TestForwardOfAllOtherNames(t *testing.T) {
	in := load(t, "node-local") // its machines have no resolvers
	in.Cluster.Forwards = []config.Forward{{Domain: config.RootDomain, Servers: []string{"192.0.2.1", "192.0.2.2:5353"}}}
	text, err := in.Corefile()
	if err != nil || !strings.Contains(string(text), "forward . 192.0.2.1 192.0.2.2:5353 {") || strings.Count(string(text), ".:53") != 1 {
		t.Errorf("%v\n%s", err, text)
	}
}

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
