package components

import (
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

const (
	// CloudController is the name of the cloud controller's DaemonSet in kube-system, and of its leader's Lease.
	// The usual name stays free for a user's own controller.
	CloudController = "slipway-cloud-controller"
	// UninitializedTaint is the key of the taint that a new Node has until the cloud controller has set its provider ID,
	// zone, region and instance type.
	UninitializedTaint = "node.cloudprovider.kubernetes.io/uninitialized"

	cloudRole     = "slipway:cloud-controller"
	inventoryName = "slipway-inventory"
	bmcFile       = layout.Cloud + "/bmcs.json"
)

// ProviderID returns the spec.providerID of the named Node: "slipway://CLUSTER/NODE".
func ProviderID(c *config.Cluster, name string) string { return "slipway://" + c.Name + "/" + name }

// bmcs gives the cloud controller on a control plane the ways to the BMCs. A copy gets none: they may be those of the original's machines.
func (in *Input) bmcs(n config.Node) ([]node.Resource, error) {
	if n.Role != config.ControlPlane || in.Cluster.Cloud != config.OwnCloud {
		return nil, nil
	}
	out := []node.Resource{dir(layout.Cloud, 0o700)}
	if in.Copy || len(in.Logins.BMCs) == 0 {
		return out, nil
	}
	text, err := json.MarshalIndent(map[string]any{"bmcs": in.Logins.BMCs}, "", "  ")
	return append(out, secretFile(bmcFile, text)), err
}

// cloud is the cloud-controller-manager, distro/kube/cloud, with its inventory.
func (in *Input) cloud() ([]runtime.Object, error) {
	if in.Cluster.Cloud != config.OwnCloud {
		return nil, nil
	}
	text, err := inventory(in.Cluster)
	if err != nil {
		return nil, err
	}
	leases := func(names []string, verbs ...string) rbacv1.PolicyRule {
		return rbacv1.PolicyRule{APIGroups: []string{"coordination.k8s.io"}, Resources: []string{"leases"}, ResourceNames: names, Verbs: verbs}
	}
	own := []rbacv1.PolicyRule{ruleOn("configmaps", inventoryName, "get"), leases(nil, "create"), leases([]string{CloudController}, "update")}
	return append(grant(metav1.NamespaceSystem, cloudRole, own, account(CloudController)),
		serviceAccount(CloudController),
		clusterRole(cloudRole,
			rule("", []string{"nodes"}, "get", "list", "watch", "update", "patch"), // it cannot delete one
			rule("", []string{"nodes/status"}, "patch"),
			rule("", []string{"pods"}, "list", "delete"),
			rule("", []string{"events"}, "create", "patch"),
			leases(nil, "get", "list", "watch"),
		),
		bind(cloudRole, cloudRole, account(CloudController)),
		configMap(inventoryName, map[string]string{"inventory.json": string(text)}),
		in.cloudController(),
	), nil
}

// inventory is what distro/kube/cloud/cloud.go reads.
func inventory(c *config.Cluster) ([]byte, error) {
	all := map[string]map[string]string{}
	for _, n := range c.Nodes {
		labels := map[string]string{}
		for _, l := range config.CloudLabels() {
			if value := n.Labels[l.Key]; value != "" {
				labels[l.Key], all[n.Name] = value, labels
			}
		}
	}
	return json.MarshalIndent(map[string]any{"idPrefix": ProviderID(c, ""), "labels": all}, "", "  ")
}

// cloudController runs on every control plane, and one leads. It needs neither the pod network nor kube-proxy.
func (in *Input) cloudController() runtime.Object {
	host, port := in.endpointEnv()
	daemon := daemonSet(CloudController, map[string]string{"k8s-app": CloudController}, corev1.PodSpec{
		ServiceAccountName: CloudController,
		SecurityContext:    hostPathSecurity(),
		Containers: []corev1.Container{{
			Name: "cloud-controller-manager", Image: in.ref("kube"), ImagePullPolicy: corev1.PullNever,
			Command: []string{
				"/usr/local/bin/kube", "cloud-controller-manager",
				"--bmc-file=" + bmcFile,
				"--secure-port=0",
				"--webhook-secure-port=0", // or else it makes RSA keys at every start
				"--kube-api-qps=100",      // a full node's pods are deleted in a second
				"--kube-api-burst=200",
				"--leader-elect-resource-name=" + CloudController,
				// Longer than usual: the leader keeps its lease, and what it has seen of heartbeats, while the endpoint moves.
				"--leader-elect-lease-duration=30s",
				"--leader-elect-renew-deadline=22s",
				"--leader-elect-retry-period=5s",
			},
			Env:          []corev1.EnvVar{host, port},
			Resources:    requests("25m", "40Mi"),
			VolumeMounts: []corev1.VolumeMount{{Name: "bmcs", MountPath: layout.Cloud, ReadOnly: true}},
			SecurityContext: &corev1.SecurityContext{ // root, who alone may read the file
				AllowPrivilegeEscalation: ptr.To(false), ReadOnlyRootFilesystem: ptr.To(true),
				Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			},
		}},
		Volumes: []corev1.Volume{hostPath("bmcs", layout.Cloud, corev1.HostPathDirectoryOrCreate)},
	}, in.inputsOf("kube", nil))
	daemon.Spec.Template.Spec.NodeSelector[layout.ControlPlaneRole] = ""
	return daemon
}

func (in *Input) retiredCloud() []*unstructured.Unstructured {
	if in.Cluster.Cloud == config.OwnCloud {
		return nil
	}
	const rbac, system = "rbac.authorization.k8s.io/v1", metav1.NamespaceSystem
	return []*unstructured.Unstructured{
		object("apps/v1", "DaemonSet", system, CloudController),
		object(rbac, "ClusterRoleBinding", "", cloudRole), object(rbac, "ClusterRole", "", cloudRole),
		object(rbac, "RoleBinding", system, cloudRole), object(rbac, "Role", system, cloudRole),
		object("v1", "ConfigMap", system, inventoryName), object("v1", "ServiceAccount", system, CloudController),
	}
}
