package flannel

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/renameio/v2"
	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/distro/kube/policy"
)

// The last three paths are the same in the pod and on the machine.
const (
	policyPluginName = "slipway-policy"
	imagePrograms    = "/usr/local/bin"
	cniPrograms      = "/opt/cni/bin"
	cniResults       = "/var/lib/cni/results"
	policySocket     = "/run/flannel/policies/socket"
)

type policyPlugin struct {
	Type   string `json:"type"`
	Socket string `json:"socket"`
}

// withPolicies makes new pods wait for the enforcer once they have an address, and before host ports lead to them.
func (l conflist) withPolicies(enforced bool) conflist {
	if enforced {
		l.Plugins = slices.Insert(l.Plugins, 1, any(policyPlugin{Type: policyPluginName, Socket: policySocket}))
	}
	return l
}

// preparePolicies returns what enforces NetworkPolicies, or what ends that if they are turned off. The node is not ready while the enforcer is not.
func preparePolicies(o options, client kubernetes.Interface, state *health) (run func(context.Context) error, err error) {
	if !o.policies {
		return policy.Remove, nil
	}
	if err := installPlugin(imagePrograms, cniPrograms); err != nil {
		return nil, fmt.Errorf("install the CNI plugin %s: %w", policyPluginName, err)
	}
	enforcer := policy.New(client, policy.Options{
		Node: o.nodeName, Bridge: podBridge, Results: cniResults, Socket: policySocket, PodRange: state.podRange.Load,
	})
	state.policies = enforcer.Ready
	return enforcer.Run, nil
}

// installPlugin copies the plugin from the image. This way a node never has a CNI configuration without its plugin, in whichever order nodes and
// the DaemonSet are upgraded. Without the plugin, pods could neither start nor end.
func installPlugin(from, to string) error {
	program, err := os.ReadFile(filepath.Join(from, policyPluginName))
	if err != nil {
		return err
	}
	path := filepath.Join(to, policyPluginName)
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, program) {
		return nil
	}
	return renameio.WriteFile(path, program, 0o755, renameio.WithTempDir(to), renameio.IgnoreUmask())
}
