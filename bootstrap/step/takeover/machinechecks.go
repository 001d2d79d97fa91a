package takeover

import (
	"context"
	"fmt"
	"slices"
	"strings"

	kubeletv1 "k8s.io/kubelet/config/v1beta1"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// kubeletFlagFiles are the files where kubeadm and administrators set kubelet flags for one machine.
var kubeletFlagFiles = [...]string{layout.Kubelet + "/kubeadm-flags.env", "/etc/default/kubelet", "/etc/sysconfig/kubelet"}

// guardMachine refuses a machine whose running containers Slipway's kubelet and containerd would not find. It warns of
// kubelet flags that Slipway drops.
func guardMachine(ctx context.Context, m *fleet.Machine, c *config.Cluster, p *plan.Plan) error {
	files, err := fleet.ReadFiles(ctx, m, append([]string{layout.KubeletConfig, layout.ContainerdConf}, kubeletFlagFiles[:]...))
	if err != nil {
		return err
	}
	unfit := func(remedy, what string, args ...any) error {
		return fleet.UnfitError(m.Node.Name, fmt.Sprintf(what, args...), remedy)
	}
	is, err := cgroupDriver(files[layout.KubeletConfig])
	if err != nil {
		return err
	}
	want, err := desiredCgroupDriver(m.State)
	if err != nil {
		return err
	}
	if is != want {
		return unfit("move it to the other driver first: drain it, change cgroupDriver in "+layout.KubeletConfig+
			" and SystemdCgroup in "+layout.ContainerdConf+", restart both and uncordon it",
			"its kubelet makes cgroups by %q, and Slipway's would by %q on such a machine: its pods could not be kept",
			is, want)
	}
	containerd, err := readContainerd(files[layout.ContainerdConf])
	if err != nil {
		return unfit("correct the file: containerd would not start again with it", "%v", err)
	}
	if other := containerd.otherRuntime(); other != "" {
		return unfit("Slipway's containerd has runc only, and takes its data from "+layout.Containerd,
			"its containerd has %s (%s)", other, layout.ContainerdConf)
	}
	if other := containerd.otherCNIDirectory(); other != "" && !c.Network.HasFlannel() {
		return unfit("move the pod network's plugins to "+layout.CNIPlugins+
			" and its configuration to "+layout.PodNetworks+" first, and set containerd to these",
			"its containerd looks for the pod network in %q (%s), and Slipway's would not: new pods could not start",
			other, layout.ContainerdConf)
	}
	for _, path := range kubeletFlagFiles {
		for _, flag := range flagWords(string(files[path])) {
			name, _, _ := strings.Cut(flag, "=")
			switch {
			case name == "--root-dir":
				return unfit("move it to "+layout.Kubelet+" first", "its kubelet has %s (%s)", flag, path)
			case name == "--cloud-provider" && flag != "--cloud-provider=" && c.Cloud != config.ExternalCloud:
				return unfit(`keep the cluster's own cloud controller: write cloud { provider = "external" } into the cluster file`,
					"its kubelet has %s (%s)", flag, path)
			case !slices.Contains([]string{"--cloud-provider", "--container-runtime-endpoint",
				"--pod-infra-container-image", "--hostname-override", "--node-ip", "--node-labels",
				"--register-with-taints", "--cgroup-driver", "--bootstrap-kubeconfig", "--kubeconfig", "--config"}, name):
				p.Warnings = append(p.Warnings,
					m.Node.Name+": the kubelet's "+flag+" ("+path+") ends: Slipway's has flags of its own")
			}
		}
	}
	return nil
}

func cgroupDriver(config []byte) (string, error) {
	var c kubeletv1.KubeletConfiguration
	if err := yaml.Unmarshal(config, &c); err != nil {
		return "", fmt.Errorf("%s: %w", layout.KubeletConfig, err)
	}
	if c.CgroupDriver == "" {
		return "cgroupfs", nil // the kubelet's default
	}
	return c.CgroupDriver, nil
}

// desiredCgroupDriver is the cgroup driver in the kubelet configuration of s.
func desiredCgroupDriver(s node.State) (string, error) {
	for _, res := range s.Resources {
		if res.File != nil && res.File.Path == layout.KubeletConfig {
			return cgroupDriver(res.File.Content)
		}
	}
	return "", fmt.Errorf("nothing is said of %s", layout.KubeletConfig)
}

// flagWords lists the flags in a file of shell variables.
func flagWords(text string) (out []string) {
	for _, line := range strings.Split(text, "\n") {
		if strings.HasPrefix(strings.TrimSpace(line), "#") {
			continue
		}
		for _, word := range strings.FieldsFunc(line, func(c rune) bool {
			return c == ' ' || c == '"' || c == '\'' || c == '\t'
		}) {
			if i := strings.Index(word, "--"); i >= 0 && (i == 0 || word[i-1] == '=') {
				out = append(out, word[i:])
			}
		}
	}
	return out
}
