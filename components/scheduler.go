package components

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// scheduler places pods; one of all leads.
func (in *Input) scheduler(n config.Node) ([]node.Resource, error) {
	if n.Role != config.ControlPlane {
		return nil, nil
	}
	kubeconfig, mounted, err := in.programKubeconfig(n, pki.Scheduler)
	if err != nil {
		return nil, err
	}
	pod := staticPod{
		name: layout.Scheduler, node: n.Name, image: in.Payload.Images["kube"], cpu: "100m",
		mounts:   []mount{mounted, {path: pki.SchedulerDir}},
		inputs:   append(in.leafKeys(n, pki.Scheduler), kubeconfig),
		command:  in.flagged(in.schedulerCommand(mounted.at)),
		liveness: httpGet(corev1.URISchemeHTTPS, "127.0.0.1", layout.SchedulerPort, "/livez"),
	}
	files, err := in.addFlagFiles(&pod, node.Account{})
	if err != nil {
		return nil, err
	}
	manifest, err := in.manifestOf(pod)
	return append(files, kubeconfig, manifest), err
}

func (in *Input) schedulerCommand(kubeconfig string) []string {
	return append([]string{
		layout.Scheduler,
		"--kubeconfig=" + kubeconfig,
		"--authentication-kubeconfig=" + kubeconfig,
		"--authorization-kubeconfig=" + kubeconfig,
		"--bind-address=127.0.0.1",
		"--leader-elect=true",
		"--profiling=false",
	}, in.leaseFlags(layout.Scheduler)...)
}
