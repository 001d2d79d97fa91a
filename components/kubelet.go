package components

import (
	"fmt"
	"slices"

	kubeletv1 "k8s.io/kubelet/config/v1beta1"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/templates"
)

// kubelet is the node agent. On a load-balancer node it stands alone: it runs static pods and has no API server.
func (in *Input) kubelet(n config.Node) ([]node.Resource, error) {
	fields, err := in.KubeletConfig(n)
	if err != nil {
		return nil, err
	}
	text, err := yaml.Marshal(fields)
	if err != nil {
		return nil, err
	}
	var settings kubeletv1.KubeletConfiguration
	if err := yaml.Unmarshal(text, &settings); err != nil {
		return nil, fmt.Errorf("the settings of the kubelet: %w", err)
	}
	unit, err := templates.Render("kubelet.service", map[string]any{
		"GlobalProxy": in.Facts[n.Name].GlobalProxy,
		"Args":        in.kubeletArgs(n), "Environment": in.pathEnvironment(n), "Programs": in.programs(n),
		"Mounts": in.mountsOf(n, layout.KubeletService), "Domain": in.runtimeDomain(n.Name),
	})
	if err != nil {
		return nil, err
	}
	binary, err := in.binary("kube", in.programs(n)+"/kube")
	if err != nil {
		return nil, err
	}
	inputs := []node.Resource{
		binary, in.program(n, "kubelet"),
		textFile(layout.KubeletConfig, 0o600, append(headerFor(in.kubeletOverlay(n)), text...)),
		textFile(layout.Units+"/kubelet.service", 0o600, unit),
	}
	kubeconfig, keys, err := in.kubeletCredentials(n)
	if err != nil {
		return nil, err
	}
	inputs = append(append(inputs, kubeconfig...), in.noOverrides(n, layout.KubeletService)...)
	out := append([]node.Resource{dir(layout.Manifests, 0o700), logindDelay(&settings)}, inputs...)
	out = append(out, in.program(n, "kubectl"), in.program(n, "kube-proxy"))
	return append(out, node.Resource{Unit: &node.Unit{
		Name: layout.KubeletService, RestartOn: ids(slices.Concat(inputs, keys)),
		Checkpoints: checkpoints(&settings, in.Facts[n.Name]),
	}}), nil
}

// logindDelay lets the kubelet hold up a shutdown for that long. The kubelet would write the same file, and have logind
// read it; but then nobody would remove it.
// https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/kubelet/nodeshutdown/systemd/inhibit_linux.go
func logindDelay(k *kubeletv1.KubeletConfiguration) node.Resource {
	var byPriority int64
	for _, p := range k.ShutdownGracePeriodByPodPriority {
		byPriority += p.ShutdownGracePeriodSeconds
	}
	seconds := max(shutdownGrace.Seconds(), k.ShutdownGracePeriod.Seconds(), float64(byPriority))
	return textFile("/etc/systemd/logind.conf.d/99-kubelet.conf", 0o644,
		fmt.Appendf(nil, "# Kubelet logind override\n[Login]\nInhibitDelayMaxSec=%.0f\n", seconds))
}

// checkpoints returns the [node.Unit.Checkpoints] of the kubelet's CPU and memory managers. With a static policy, the
// kubelet refuses to start if their files do not fit its settings and the machine.
// https://kubernetes.io/docs/tasks/administer-cluster/cpu-management-policies/#changing-the-cpu-manager-policy
func checkpoints(k *kubeletv1.KubeletConfiguration, facts node.Facts) map[string]string {
	var cpu, memory string
	if k.CPUManagerPolicy == "static" {
		cpu = digest(k.CPUManagerPolicyOptions, k.ReservedSystemCPUs, k.SystemReserved["cpu"], k.KubeReserved["cpu"], facts.OnlineCPUs)
	}
	if k.MemoryManagerPolicy == kubeletv1.StaticMemoryManagerPolicy {
		memory = digest(k.ReservedMemory, facts.MemoryBytes)
	}
	return map[string]string{layout.Kubelet + "/cpu_manager_state": cpu, node.MemoryManagerState: memory}
}

// program gives the multi-call binary the name of one of its programs, by which it is called, and by which its process is found.
func (in *Input) program(n config.Node, name string) node.Resource {
	return node.Resource{File: &node.File{Path: in.programs(n) + "/" + name, Link: "kube"}}
}

func (in *Input) kubeletArgs(n config.Node) []string {
	args := []string{
		"--hostname-override=" + n.Name,
		"--node-ip=" + config.CommaList(n.Addresses()),
	}
	if n.Role == config.LoadBalancer {
		return args
	}
	args = append(args, "--kubeconfig="+layout.KubeletConf)
	if in.Cluster.Cloud == config.ExternalCloud {
		args = append(args, "--cloud-provider=external")
	}
	if labels := selfLabels(n); labels != "" {
		args = append(args, "--node-labels="+labels)
	}
	return args
}
