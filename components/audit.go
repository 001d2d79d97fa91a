package components

import (
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
)

const (
	auditPolicyPath  = "/etc/kubernetes/audit-policy.yaml"
	auditWebhookPath = "/etc/kubernetes/audit-webhook.conf"
	auditLogDir      = "/var/log/kubernetes/audit"
)

// The logs of each API server: how long they are kept, and how many files of which size.
const (
	auditLogDays      = 30
	auditLogFiles     = 10
	auditLogMegabytes = 100
)

// audit is what the API servers record, and whom they send it to.
func (in *Input) audit() ([]node.Resource, error) {
	policy, hook := []byte(in.Cluster.Audit.Policy), in.Cluster.Audit.Webhook
	if len(policy) == 0 {
		var err error
		if policy, err = encode(auditPolicy()); err != nil {
			return nil, err
		}
	}
	out := []node.Resource{textFile(auditPolicyPath, 0o600, policy)}
	if hook.URL == "" {
		return out, nil
	}
	text, err := clientcmd.Write(api.Config{
		Clusters: map[string]*api.Cluster{"webhook": {Server: hook.URL, CertificateAuthorityData: []byte(hook.CA)}},
		// The certificate that kubelets know API servers by. The cluster's authority has signed it, so that the server can tell who sends.
		AuthInfos:      map[string]*api.AuthInfo{"apiserver": {ClientCertificate: layout.PKI + "/apiserver-kubelet-client.crt", ClientKey: layout.PKI + "/apiserver-kubelet-client.key"}},
		Contexts:       map[string]*api.Context{"webhook": {Cluster: "webhook", AuthInfo: "apiserver"}},
		CurrentContext: "webhook",
	})
	return append(out, textFile(auditWebhookPath, 0o600, text)), err
}

// auditPolicy records who changed what, bodies only where they hold no secrets, and leaves out the
// heartbeats that would otherwise be most of the log.
func auditPolicy() *auditv1.Policy {
	none := func(r auditv1.PolicyRule) auditv1.PolicyRule { r.Level = auditv1.LevelNone; return r }
	leases := func(names ...string) []auditv1.GroupResources {
		return []auditv1.GroupResources{{Group: "coordination.k8s.io", Resources: []string{"leases"}, ResourceNames: names}}
	}
	renewals := []string{"update", "patch"}
	secrets := []auditv1.GroupResources{
		{Group: "", Resources: []string{"secrets", "configmaps", "serviceaccounts/token"}},
		{Group: "authentication.k8s.io", Resources: []string{"tokenreviews"}},
	}
	return &auditv1.Policy{
		TypeMeta:   typeMeta("audit.k8s.io/v1", "Policy"),
		OmitStages: []auditv1.Stage{auditv1.StageRequestReceived},
		Rules: []auditv1.PolicyRule{
			none(auditv1.PolicyRule{NonResourceURLs: []string{"/healthz*", "/livez*", "/readyz*", "/version", "/metrics"}}),
			// Every write to one of Slipway's Leases is recorded, apart from the heartbeats of the cloud controller itself.
			none(auditv1.PolicyRule{
				Users: []string{"system:serviceaccount:kube-system:" + CloudController}, Verbs: renewals, Resources: leases(CloudController),
			}),
			{
				Level: auditv1.LevelRequest, Verbs: renewals, Namespaces: []string{"kube-system"},
				Resources: leases(layout.OperationLease, CloudController),
			},
			none(auditv1.PolicyRule{Verbs: append([]string{"get", "list", "watch"}, renewals...), Resources: leases()}),
			// Kubelets look at nodes and pods and report their status all the time. What else they write is rare, and
			// what a stolen kubelet's certificate would try.
			none(auditv1.PolicyRule{
				UserGroups: []string{"system:nodes"}, Verbs: []string{"get", "list", "watch"},
				Resources: []auditv1.GroupResources{{Group: "", Resources: []string{"nodes", "pods"}}},
			}),
			none(auditv1.PolicyRule{
				UserGroups: []string{"system:nodes"}, Verbs: []string{"get", "patch", "update"},
				Resources: []auditv1.GroupResources{{Group: "", Resources: []string{"nodes/status", "pods/status"}}},
			}),
			none(auditv1.PolicyRule{Resources: []auditv1.GroupResources{{Group: "", Resources: []string{"events"}}, {Group: "events.k8s.io", Resources: []string{"events"}}}}),
			{Level: auditv1.LevelMetadata, Resources: secrets},
			{Level: auditv1.LevelMetadata, Verbs: []string{"get", "list", "watch"}},
			{Level: auditv1.LevelRequest, Verbs: []string{"create", "update", "patch", "delete", "deletecollection"}},
			{Level: auditv1.LevelMetadata},
		},
	}
}
