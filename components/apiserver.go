package components

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

const authenticationPath = "/etc/kubernetes/authentication.yaml"

// drainTime is how long the requests of an API server may go on after it has stopped listening. It is more than a webhook's
// default timeout. A stream of logs never ends, so it delays a restart by this time.
const drainTime = 12 * time.Second

// apiserverGraceSeconds returns how long the kubelet waits before it kills an API server with this command.
func apiserverGraceSeconds(command []string) int64 {
	text := FlagValue(corev1.Container{Command: command}, "--shutdown-delay-duration")
	delay, _ := time.ParseDuration(text) // with any other value the server does not start
	return int64((max(delay, 0) + drainTime).Seconds())
}

// apiserver is this control plane's API server with its audit policy, encryption at rest and authentication rules.
func (in *Input) apiserver(n config.Node) ([]node.Resource, error) {
	if n.Role != config.ControlPlane {
		return nil, nil
	}
	settings, err := in.apiserverSettings()
	if err != nil {
		return nil, err
	}
	address, logs := n.Address.String(), in.auditLogDir()
	inputs := append(in.certFiles(n, pki.APIServer, pki.APIServerKubeletClient, pki.APIServerEtcdClient,
		pki.FrontProxyClient), settings...)
	pod := staticPod{
		name: layout.APIServer, node: n.Name, image: in.Payload.Images["kube"], cpu: "250m",
		command: withoutWebhookFlags(in.flagged(in.apiserverCommand(n))),
		mounts: []mount{
			{path: layout.PKI}, {path: logs.Dir.Path, write: true},
			{path: auditPolicyPath, file: true}, {path: authenticationPath, file: true},
		},
		inputs: inputs,
		published: map[string]string{
			"kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint": joinHostPort(address, layout.APIServerPort),
		},
		liveness:  httpGet(corev1.URISchemeHTTPS, address, layout.APIServerPort, "/livez"),
		readiness: httpGet(corev1.URISchemeHTTPS, address, layout.APIServerPort, "/readyz"),
	}
	pod.graceSeconds = new(apiserverGraceSeconds(pod.command))
	if in.Cluster.Audit.Webhook.URL != "" {
		pod.mounts = append(pod.mounts, mount{path: auditWebhookPath, file: true})
	}
	if !in.Cluster.HasFile(layout.APIServer, flagfile.Admission) {
		pod.mounts = append(pod.mounts, mount{path: admissionPath, file: true})
	}
	if roots := in.Facts[n.Name].CABundle; roots != "" && (in.Cluster.NeedsSystemCAs() || len(in.Cluster.Files[layout.APIServer]) > 0) { // the image has none
		pod.mounts = append(pod.mounts, mount{path: roots, file: true})
	}
	files, err := in.addFlagFiles(&pod, node.Account{})
	if err != nil {
		return nil, err
	}
	manifest, err := in.manifestOf(pod)
	if err != nil {
		return nil, err
	}
	service, err := in.accessService(n)
	return slices.Concat([]node.Resource{logs}, settings, files, service, []node.Resource{manifest}), err
}

// auditLogDir returns the folder of the audit log. Another one than the default may hold other logs, so it keeps its mode.
func (in *Input) auditLogDir() node.Resource {
	logs := dir(layout.AuditLogs, 0o700)
	if file := in.Cluster.Flags[layout.APIServer]["audit-log-path"]; path.IsAbs(file) && path.Dir(file) != layout.AuditLogs {
		logs.Dir.Path, logs.Dir.Shared = path.Dir(file), true
	}
	return logs
}

// issuerFlags returns the flags for the issuers of tokens. By default, the discovery document names an API server's own
// address as the place of the keys, which those who know only the issuer cannot reach.
func (in *Input) issuerFlags() (flags []string) {
	issuers := in.Cluster.AcceptedIssuers()
	if in.InterimIssuer != "" {
		issuers = append([]string{in.InterimIssuer}, slices.DeleteFunc(issuers, func(issuer string) bool { return issuer == in.InterimIssuer })...)
	}
	for _, issuer := range issuers {
		flags = append(flags, IssuerFlag+"="+issuer)
	}
	if issuers[0] == in.Cluster.Issuer && strings.HasPrefix(issuers[0], "https://") {
		flags = append(flags, "--service-account-jwks-uri="+strings.TrimSuffix(issuers[0], "/")+"/openid/v1/jwks")
	}
	return flags
}

// IssuerFlag is the API server's flag for each issuer whose tokens are valid. New tokens name the first.
const IssuerFlag = "--service-account-issuer"

// strongCiphers are for TLS 1.2; all of 1.3 are strong. Go has others on as well, for old clients.
func strongCiphers() []string {
	return []string{
		"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
		"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
	}
}

func (in *Input) apiserverCommand(n config.Node) []string {
	c := in.Cluster
	plugins := "NodeRestriction"
	if !c.Network.ExternalIPs {
		plugins += "," + DenyExternalIPsPlugin
	}
	var chosen []string
	if c.Audit.Webhook.URL != "" {
		chosen = append(chosen, "--audit-webhook-config-file="+auditWebhookPath)
	}
	if c.Profile == config.CISProfile { // tokens end when they say so, and not a year later
		chosen = append(chosen, "--service-account-extend-token-expiration=false")
	}
	chosen = append(chosen, "--admission-control-config-file="+admissionPath)
	if _, port := in.sharedEndpoint(); c.ListensEverywhere(layout.APIServer) && in.RunsBalancer(n) && port == layout.APIServerPort {
		// HAProxy has this port of the shared address. Linux lets both listen, and prefers the more specific address.
		chosen = append(chosen, "--permit-port-sharing=true")
	}
	return slices.Concat([]string{
		layout.APIServer,
		// Only the declared address: on machines with several interfaces the cluster's traffic stays on its own,
		// and the load balancer can listen on the same port of the shared address.
		"--bind-address=" + n.Address.String(),
		"--advertise-address=" + n.Address.String(),
		fmt.Sprintf("--secure-port=%d", layout.APIServerPort),
		// It says first that it is not ready, and serves on until the balancers have seen it: they ask every second, and believe
		// the second answer.
		"--shutdown-delay-duration=3s",
		// Without it, a server that stops waits for its watchers until it is killed. --shutdown-send-retry-after would prevent
		// that too, but it tells some clients to wait for five seconds.
		"--shutdown-watch-termination-grace-period=1s",
		"--allow-privileged=true",
		"--authorization-config=" + access.AuthorizationPath,
		"--authentication-config=" + authenticationPath,
		"--enable-admission-plugins=" + plugins,
		"--enable-bootstrap-token-auth=true",
		"--client-ca-file=" + access.ClientCAPath,
		"--tls-cert-file=" + layout.PKI + "/apiserver.crt",
		"--tls-private-key-file=" + layout.PKI + "/apiserver.key",
		"--tls-min-version=VersionTLS12",
		"--tls-cipher-suites=" + strings.Join(strongCiphers(), ","),
		"--etcd-servers=https://" + layout.Loopback(layout.EtcdClientPort),
		"--etcd-cafile=" + layout.EtcdPKI + "/ca.crt",
		"--etcd-certfile=" + layout.PKI + "/apiserver-etcd-client.crt",
		"--etcd-keyfile=" + layout.PKI + "/apiserver-etcd-client.key",
		"--encryption-provider-config=" + pki.EncryptionPath,
		"--kubelet-certificate-authority=" + layout.PKI + "/ca.crt",
		"--kubelet-client-certificate=" + layout.PKI + "/apiserver-kubelet-client.crt",
		"--kubelet-client-key=" + layout.PKI + "/apiserver-kubelet-client.key",
		"--kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname",
		"--proxy-client-cert-file=" + layout.PKI + "/front-proxy-client.crt",
		"--proxy-client-key-file=" + layout.PKI + "/front-proxy-client.key",
		"--requestheader-client-ca-file=" + layout.PKI + "/front-proxy-ca.crt",
		"--requestheader-allowed-names=front-proxy-client",
		"--requestheader-username-headers=X-Remote-User",
		"--requestheader-group-headers=X-Remote-Group",
		"--requestheader-extra-headers-prefix=X-Remote-Extra-",
	}, in.issuerFlags(), []string{
		"--service-account-key-file=" + layout.PKI + "/sa.pub",
		"--service-account-signing-key-file=" + layout.PKI + "/sa.key",
		"--service-cluster-ip-range=" + config.CommaList(c.Network.ServiceRanges()),
		"--service-node-port-range=" + c.Network.NodePorts,
		"--audit-policy-file=" + auditPolicyPath,
		"--audit-log-path=" + layout.AuditLogs + "/audit.log",
		fmt.Sprintf("--audit-log-maxage=%d", auditLogDays),
		fmt.Sprintf("--audit-log-maxbackup=%d", auditLogFiles),
		fmt.Sprintf("--audit-log-maxsize=%d", auditLogMegabytes),
		"--profiling=false",
		// Long-lived connections move to servers that came back, a few at a time.
		"--goaway-chance=0.001",
	}, chosen)
}

// apiserverSettings are the files that the API server reads beside its flags.
func (in *Input) apiserverSettings() ([]node.Resource, error) {
	audit, err := in.audit()
	if err != nil {
		return nil, err
	}
	admission, err := in.admission()
	if err != nil {
		return nil, err
	}
	authentication, err := encode(in.authentication())
	if err != nil {
		return nil, err
	}
	encryption, err := in.EncryptionFile()
	if err != nil {
		return nil, err
	}
	authorizers, err := in.authorizersFile()
	if err != nil {
		return nil, err
	}
	return append(append(audit, admission...),
		authorizers,
		textFile(authenticationPath, 0o600, authentication),
		secretFile(pki.EncryptionPath, encryption),
	), nil
}

const (
	auditPolicyPath  = "/etc/kubernetes/audit-policy.yaml"
	auditWebhookPath = "/etc/kubernetes/audit-webhook.conf"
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
			// Control planes ask each other for stop notices.
			none(auditv1.PolicyRule{
				Users: []string{user.KubeControllerManager}, Verbs: []string{"get"}, Namespaces: []string{"kube-system"},
				Resources: []auditv1.GroupResources{{Resources: []string{"configmaps"}, ResourceNames: []string{layout.NoticesConfigMap}}},
			}),
			{Level: auditv1.LevelMetadata, Resources: secrets},
			{Level: auditv1.LevelMetadata, Verbs: []string{"get", "list", "watch"}},
			{Level: auditv1.LevelRequest, Verbs: []string{"create", "update", "patch", "delete", "deletecollection"}},
			{Level: auditv1.LevelMetadata},
		},
	}
}

// EncryptionFile returns the API server's EncryptionConfiguration as YAML. It contains the key that encrypts Secrets in
// etcd.
func (in *Input) EncryptionFile() ([]byte, error) { return encode(in.encryption()) }

// encryption seals Secrets in etcd. identity comes last, so that objects written before can still be read.
func (in *Input) encryption() *apiserverv1.EncryptionConfiguration {
	var keys []apiserverv1.Key
	for _, key := range in.Certs.EncryptionKeys() {
		keys = append(keys, apiserverv1.Key{Name: key.Name, Secret: base64.StdEncoding.EncodeToString(key.Secret)})
	}
	providers := []apiserverv1.ProviderConfiguration{
		{Secretbox: &apiserverv1.SecretboxConfiguration{Keys: keys}},
		{Identity: &apiserverv1.IdentityConfiguration{}},
	}
	if in.WritesPlaintext { // the first writes, all read
		slices.Reverse(providers)
	}
	return &apiserverv1.EncryptionConfiguration{
		TypeMeta: typeMeta("apiserver.config.k8s.io/v1", "EncryptionConfiguration"),
		Resources: []apiserverv1.ResourceConfiguration{{
			Resources: []string{"secrets"},
			Providers: providers,
		}},
	}
}

const admissionPath = "/etc/kubernetes/admission.yaml"

// admission returns the file with the settings of admission plugins, unless the operator has one.
func (in *Input) admission() ([]node.Resource, error) {
	if in.Cluster.HasFile(layout.APIServer, flagfile.Admission) { // see mergeAdmission
		return nil, nil
	}
	plugins, err := in.podSecurityPlugins()
	if err != nil {
		return nil, err
	}
	text, err := encode(&apiserverv1.AdmissionConfiguration{
		TypeMeta: typeMeta("apiserver.config.k8s.io/v1", "AdmissionConfiguration"), Plugins: plugins,
	})
	return []node.Resource{textFile(admissionPath, 0o600, text)}, err
}

// podSecurityPlugins returns the admission settings of the pod_security block, or its defaults.
func (in *Input) podSecurityPlugins() ([]apiserverv1.AdmissionPluginConfiguration, error) {
	p := in.Cluster.PodSecurity
	defaults := map[string]string{}
	for mode, level := range p.Levels() {
		defaults[mode], defaults[mode+"-version"] = level, "latest"
	}
	// https://kubernetes.io/docs/tasks/configure-pod-container/enforce-standards-admission-controller/
	settings, err := json.Marshal(map[string]any{
		"apiVersion": "pod-security.admission.config.k8s.io/v1", "kind": "PodSecurityConfiguration", "defaults": defaults,
		// What the cluster itself runs changes its machines, and could not start.
		"exemptions": map[string][]string{"namespaces": append([]string{metav1.NamespaceSystem}, p.ExemptNamespaces...)},
	})
	return []apiserverv1.AdmissionPluginConfiguration{
		{Name: flagfile.PodSecurityPlugin, Configuration: &runtime.Unknown{Raw: settings, ContentType: runtime.ContentTypeJSON}},
	}, err
}
