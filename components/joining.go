package components

import (
	"fmt"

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
	// JoinersGroup is the group of bootstrap tokens that let machines join: kubeadm's, so that its tokens do as well.
	JoinersGroup = "system:bootstrappers:kubeadm:default-node-token"
	// DeclarationName is the ConfigMap in kube-system that holds the cluster's declaration under DeclarationKey.
	DeclarationName = layout.DeclarationConfigMap
	DeclarationKey  = "cluster.hcl"
	// ClusterIDKey holds the cluster's ID in the same ConfigMap. Early releases did not write it.
	ClusterIDKey = "cluster-id"
	// RecordName is the ConfigMap in kube-system that holds the record of what was applied.
	RecordName = layout.RecordConfigMap
	// CertificatesName is the Secret in kube-system that holds the sealed authorities, for two hours, for control planes.
	CertificatesName = layout.CertificatesSecret
	// TurnName is the Lease in kube-system whose holder changes the cluster: an operator, or a machine that joins as a control plane, or leaves.
	TurnName = layout.OperationLease
)

// Joining is what the API must hold for machines to join by themselves, beside a token: the declaration of the
// cluster, what a joining machine may do, and who approves its certificates. It follows kubeadm's bootstraptoken
// and clusterinfo phases, by the same names. Until it is applied, nobody can join whatever token he has.
func (in *Input) Joining() ([]*unstructured.Unstructured, error) {
	info, err := in.clusterInfo()
	if err != nil {
		return nil, err
	}
	declaration, err := Declaration(in.Cluster)
	if err != nil {
		return nil, err
	}
	declaration[ClusterIDKey] = in.Certs.ClusterID()
	joiners := rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: "Group", Name: JoinersGroup}
	members := rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: "Group", Name: "system:nodes"}
	anonymous := rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: "User", Name: "system:anonymous"}
	typed := []runtime.Object{
		info,
		configMap(DeclarationName, declaration),
		bind("kubeadm:kubelet-bootstrap", "system:node-bootstrapper", joiners),
		// Whether a name is taken.
		clusterRole("kubeadm:get-nodes", rule("", []string{"nodes"}, "get")),
		bind("kubeadm:get-nodes", "kubeadm:get-nodes", joiners),
		// Of a kubelet's rights, the admission plugin NodeRestriction leaves it those on its own Node: so it can leave.
		clusterRole("slipway:leave", rule("", []string{"nodes"}, "delete")),
		bind("slipway:leave", "slipway:leave", members),
	}
	typed = append(typed, readable(metav1.NamespacePublic, "kubeadm:bootstrap-signer-clusterinfo", "configmaps", bootstrapapi.ConfigMapClusterInfo, anonymous)...)
	typed = append(typed, readable(metav1.NamespaceSystem, "slipway:declaration", "configmaps", DeclarationName, joiners, members)...)
	typed = append(typed, readable(metav1.NamespaceSystem, "slipway:certificates", "secrets", CertificatesName, joiners)...)
	return allUnstructured(append(typed, in.approver()...))
}

// Declaration is what the cluster says of itself to machines that join, and to those who let them: the content of the ConfigMap
// DeclarationName, less what is kept there beside it.
func Declaration(c *config.Cluster) (map[string]string, error) {
	facts, err := approverFacts(c)
	return map[string]string{DeclarationKey: string(config.Write(c)), approverKey: facts}, err
}

// clusterInfo is where the API is and whose certificate it has, for those who know neither yet. The controller
// manager signs it with every token there is.
func (in *Input) clusterInfo() (*corev1.ConfigMap, error) {
	text, err := clientcmd.Write(clientcmdapi.Config{Clusters: map[string]*clientcmdapi.Cluster{
		"": {Server: in.AdminServer(), CertificateAuthorityData: in.caFile().File.Content},
	}})
	if err != nil {
		return nil, fmt.Errorf("cluster-info: %w", err)
	}
	info := configMap(bootstrapapi.ConfigMapClusterInfo, map[string]string{bootstrapapi.KubeConfigKey: string(text)})
	info.Namespace = metav1.NamespacePublic
	return info, nil
}

// readable lets subjects read the one object of that kind.
func readable(namespace, name, kind, object string, subjects ...rbacv1.Subject) []runtime.Object {
	return grant(namespace, name, []rbacv1.PolicyRule{ruleOn(kind, object, "get")}, subjects...)
}

// ruleOn is a rule for the one object of that kind.
func ruleOn(kind, object string, verbs ...string) rbacv1.PolicyRule {
	r := rule("", []string{kind}, verbs...)
	r.ResourceNames = []string{object}
	return r
}

// grant gives subjects the rights in rules within a namespace.
func grant(namespace, name string, rules []rbacv1.PolicyRule, subjects ...rbacv1.Subject) []runtime.Object {
	return []runtime.Object{
		&rbacv1.Role{TypeMeta: typeMeta("rbac.authorization.k8s.io/v1", "Role"), ObjectMeta: meta(namespace, name, nil), Rules: rules},
		&rbacv1.RoleBinding{
			TypeMeta: typeMeta("rbac.authorization.k8s.io/v1", "RoleBinding"), ObjectMeta: meta(namespace, name, nil),
			RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: name}, Subjects: subjects,
		},
	}
}
