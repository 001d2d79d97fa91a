package components

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	bootstrapapi "k8s.io/cluster-bootstrap/token/api"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
)

// Names by which joining machines find what they need.
const (
	// JoinersGroup is the group that bootstrap tokens authenticate as. It is kubeadm's, so kubeadm's tokens work too.
	JoinersGroup = "system:bootstrappers:kubeadm:default-node-token"
	// DeclarationKey is the key of the cluster file in the ConfigMap [layout.DeclarationConfigMap].
	DeclarationKey = "cluster.hcl"
	// ClusterIDKey is the key of the cluster ID in [layout.DeclarationConfigMap].
	ClusterIDKey = "cluster-id"
)

// JoinObjects returns the API objects that `slipway join` needs, apart from a bootstrap token: the ConfigMaps with the
// cluster's address and declaration, and the RBAC rules for joining machines. The names are those of
// kubeadm's bootstrap-token phase. No machine can join until these objects are applied.
func (in *Input) JoinObjects() ([]*unstructured.Unstructured, error) {
	info, err := in.clusterInfo()
	if err != nil {
		return nil, err
	}
	declaration, err := DeclarationData(in.Cluster)
	if err != nil {
		return nil, err
	}
	declaration[ClusterIDKey] = in.Certs.ClusterID()
	joiners := rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: "Group", Name: JoinersGroup}
	members := rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: "Group", Name: "system:nodes"}
	anonymous := rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: "User", Name: "system:anonymous"}
	typed := []runtime.Object{
		info, // also among the other objects, which a forced rotation does not apply
		configMap(layout.DeclarationConfigMap, declaration),
		bind("kubeadm:kubelet-bootstrap", "system:node-bootstrapper", joiners),
		// Whether a name is taken.
		clusterRole("kubeadm:get-nodes", rule("", []string{"nodes"}, "get")),
		bind("kubeadm:get-nodes", "kubeadm:get-nodes", joiners),
		// Of a kubelet's rights, the admission plugin NodeRestriction leaves it those on its own Node: so it can leave.
		clusterRole("slipway:leave", rule("", []string{"nodes"}, "delete")),
		bind("slipway:leave", "slipway:leave", members),
	}
	typed = append(typed, readable(metav1.NamespacePublic, "kubeadm:bootstrap-signer-clusterinfo", "configmaps", bootstrapapi.ConfigMapClusterInfo, anonymous)...)
	typed = append(typed, readable(metav1.NamespaceSystem, "slipway:declaration", "configmaps", layout.DeclarationConfigMap, joiners, members)...)
	typed = append(typed, readable(metav1.NamespaceSystem, "slipway:certificates", "secrets", layout.CertificatesSecret, joiners)...)
	for _, name := range ApproverRecords() {
		typed = append(typed, configMap(name, nil))
	}
	return allUnstructured(slices.Concat(typed, memberReaders())) // any machine that joins may have a firewall
}

// DeclarationData returns the data of the ConfigMap that describes the cluster to joining machines: the cluster file, and
// the settings of the CSR approver. [Input.JoinObjects] adds the cluster ID.
func DeclarationData(c *config.Cluster) (map[string]string, error) {
	facts, err := approverFacts(c)
	return map[string]string{DeclarationKey: string(config.Write(c)), approverKey: facts}, err
}

// clusterInfo says where nodes reach the API, and which CA it has. Joining machines and charts read it. The controller manager
// signs it with every bootstrap token. Without in.Certs, it has only its name.
func (in *Input) clusterInfo() (*corev1.ConfigMap, error) {
	info := configMap(bootstrapapi.ConfigMapClusterInfo, nil)
	if info.Namespace = metav1.NamespacePublic; in.Certs == nil {
		return info, nil
	}
	server := in.AdminServerURL()
	if !in.hasEndpoint() {
		server = in.sharedServer() // a pod network copies this, and must outlive each control plane
	}
	text, err := clientcmd.Write(clientcmdapi.Config{Clusters: map[string]*clientcmdapi.Cluster{
		"": {Server: server, CertificateAuthorityData: in.caFile().File.Content},
	}})
	if err != nil {
		return nil, fmt.Errorf("cluster-info: %w", err)
	}
	info.Data = map[string]string{bootstrapapi.KubeConfigKey: string(text)}
	return info, nil
}
