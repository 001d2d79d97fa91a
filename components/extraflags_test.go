package components

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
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
	etcd, err := kubeflags.Etcd()
	if err != nil {
		t.Fatal(err)
	}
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
			of := releases
			if program == "etcd" {
				of = []*kubeflags.Release{etcd}
			}
			for _, r := range of {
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
