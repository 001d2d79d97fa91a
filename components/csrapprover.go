package components

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/distro/kube/issued"
	"github.com/slipway/slipway/distro/kube/nodesummary"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

const (
	approverName = "kubelet-approver"
	approverKey  = "approver.json" // beside the declaration
)

// approver decides about the certificates that workers' kubelets request. It runs on every control plane, which have its image. It
// needs neither the pod network nor kube-proxy: workers can join before there is either.
func (in *Input) approver() ([]runtime.Object, error) {
	host, port := in.endpointEnv()
	pod := corev1.PodSpec{
		ServiceAccountName: approverName,
		Containers: []corev1.Container{{
			Name: approverName, Image: in.ref("kube"), ImagePullPolicy: corev1.PullNever,
			Command:   []string{"/usr/local/bin/kube", approverName},
			Env:       []corev1.EnvVar{host, port},
			Resources: requests("10m", "40Mi"),
			SecurityContext: &corev1.SecurityContext{
				AllowPrivilegeEscalation: ptr.To(false), ReadOnlyRootFilesystem: ptr.To(true),
				RunAsNonRoot: ptr.To(true), RunAsUser: ptr.To(int64(65534)),
				Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			},
		}},
	}
	daemon := daemonSet(approverName, map[string]string{"k8s-app": approverName}, pod, in.inputsOf("kube", nil))
	daemon.Spec.Template.Spec.NodeSelector[layout.ControlPlaneRole] = ""
	out := []runtime.Object{
		serviceAccount(approverName),
		clusterRole("slipway:kubelet-approver",
			rule("certificates.k8s.io", []string{"certificatesigningrequests"}, "get", "list", "watch"),
			rule("certificates.k8s.io", []string{"certificatesigningrequests/approval"}, "update"),
			rule("", []string{"nodes"}, "get", "list", "watch"),
			rule("", []string{"nodes/status"}, "patch"), // to remove the finalizers of deleted Nodes
			rbacv1.PolicyRule{
				APIGroups: []string{"certificates.k8s.io"}, Resources: []string{"signers"}, Verbs: []string{"approve"},
				ResourceNames: []string{"kubernetes.io/kubelet-serving", "kubernetes.io/kube-apiserver-client-kubelet"},
			},
		),
		bind("slipway:kubelet-approver", "slipway:kubelet-approver", account(approverName)),
		clusterRole("slipway:kubelet-approver-summary", ruleOn("namespaces", nodesummary.Namespace, "get", "update")),
		bind("slipway:kubelet-approver-summary", "slipway:kubelet-approver-summary", account(approverName)),
	}
	configs := []rbacv1.PolicyRule{
		ruleOn("configmaps", layout.DeclarationConfigMap, "get"),
		ruleOn("configmaps", issued.AddressMap, "get", "update"),
		ruleOn("configmaps", issued.ReservationMap, "get", "update"),
		ruleOn("configmaps", issued.ConfigMap, "get", "update"),
	}
	return append(append(out, grant(metav1.NamespaceSystem, "slipway:kubelet-approver", configs, account(approverName))...), daemon), nil
}

// ApproverRecords returns the names of the ConfigMaps in kube-system in which the approver records addresses and
// certificates. It may not create them. They are not among [Input.Objects], because their content is not Slipway's.
func ApproverRecords() []string {
	return []string{issued.AddressMap, issued.ConfigMap, issued.ReservationMap}
}

// approverFacts is what the approver must know of the cluster. distro/kube/approver reads it.
func approverFacts(c *config.Cluster) (string, error) {
	facts := struct {
		ControlPlanes []string              `json:"controlPlanes"`
		Addresses     map[string]netip.Addr `json:"addresses"`
		APINames      []string              `json:"apiNames"`
		Ranges        []netip.Prefix        `json:"ranges"`
		Domain        string                `json:"domain"`

		SecondaryAddresses map[string]netip.Addr `json:"secondaryAddresses,omitempty"`

		SigningDuration time.Duration `json:"signingDuration"`
	}{
		Addresses: map[string]netip.Addr{}, APINames: pki.APIServerNames(c), Domain: c.Network.DNS,
		Ranges: c.Network.Ranges(), SigningDuration: SigningDuration(c), SecondaryAddresses: map[string]netip.Addr{},
	}
	for _, n := range c.Nodes {
		facts.Addresses[n.Name] = n.Address.Unmap()
		if n.SecondaryAddress.IsValid() {
			facts.SecondaryAddresses[n.Name] = n.SecondaryAddress
		}
		if n.Role == config.ControlPlane {
			facts.ControlPlanes = append(facts.ControlPlanes, n.Name)
		}
	}
	text, err := json.MarshalIndent(facts, "", "  ")
	return string(text), err
}

// SigningDuration returns the longest lifetime of the certificates that the controller manager of c signs: its flag
// cluster-signing-duration, or else the lifetime of the pki block.
func SigningDuration(c *config.Cluster) time.Duration {
	d, err := time.ParseDuration(c.Flags[layout.ControllerManager]["cluster-signing-duration"])
	if err != nil { // not set: the controller manager does not start with an invalid value
		return cmp.Or(c.PKI.Lifetime, issued.DefaultLifetime)
	}
	return d
}

// signingDurationFlag returns the controller manager's flag for [SigningDuration], or nothing if that is its default.
func signingDurationFlag(c *config.Cluster) []string {
	if d := SigningDuration(c); d != issued.DefaultLifetime {
		return []string{"--cluster-signing-duration=" + d.String()}
	}
	return nil
}
