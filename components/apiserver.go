package components

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

const authenticationPath = "/etc/kubernetes/authentication.yaml"

// apiserver is this control plane's API server with its audit policy, encryption at rest and authentication rules.
func (in *Input) apiserver(n config.Node) ([]node.Resource, error) {
	if n.Role != config.ControlPlane {
		return nil, nil
	}
	settings, err := in.apiserverSettings()
	if err != nil {
		return nil, err
	}
	address := n.Address.String()
	inputs := append(in.certFiles(n, pki.APIServer, pki.APIServerKubeletClient, pki.APIServerEtcdClient,
		pki.FrontProxyClient), settings...)
	pod := staticPod{
		name: layout.APIServer, node: n.Name, image: in.Payload.Images["kube"], cpu: "250m",
		command: withoutWebhookFlags(in.flagged(in.apiserverCommand(n))),
		mounts: []mount{
			{path: layout.PKI}, {path: auditLogDir, write: true},
			{path: auditPolicyPath, file: true}, {path: authenticationPath, file: true},
		},
		inputs:    inputs,
		liveness:  httpGet(corev1.URISchemeHTTPS, address, layout.APIServerPort, "/livez"),
		readiness: httpGet(corev1.URISchemeHTTPS, address, layout.APIServerPort, "/readyz"),
	}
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
	return slices.Concat([]node.Resource{dir(auditLogDir, 0o700)}, settings, files, service, []node.Resource{manifest}), err
}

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
	chosen = append(chosen, "--admission-control-config-file="+admissionPath)
	if _, port := in.sharedEndpoint(); c.ListensEverywhere(layout.APIServer) && in.RunsBalancer(n) && port == layout.APIServerPort {
		// HAProxy has this port of the shared address. Linux lets both listen, and prefers the more specific address.
		chosen = append(chosen, "--permit-port-sharing=true")
	}
	return append([]string{
		layout.APIServer,
		// Only the declared address: on machines with several interfaces the cluster's traffic stays on its own,
		// and the load balancer can listen on the same port of the shared address.
		"--bind-address=" + n.Address.String(),
		"--advertise-address=" + n.Address.String(),
		fmt.Sprintf("--secure-port=%d", layout.APIServerPort),
		// It says first that it is not ready, and serves on until the balancers have seen it: they ask every second, and believe
		// the second answer.
		"--shutdown-delay-duration=3s",
		// Without it, one that stops waits for its watchers until it is killed after 30 s.
		"--shutdown-send-retry-after=true",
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
		"--kubelet-preferred-address-types=InternalIP,Hostname",
		"--proxy-client-cert-file=" + layout.PKI + "/front-proxy-client.crt",
		"--proxy-client-key-file=" + layout.PKI + "/front-proxy-client.key",
		"--requestheader-client-ca-file=" + layout.PKI + "/front-proxy-ca.crt",
		"--requestheader-allowed-names=front-proxy-client",
		"--requestheader-username-headers=X-Remote-User",
		"--requestheader-group-headers=X-Remote-Group",
		"--requestheader-extra-headers-prefix=X-Remote-Extra-",
		// Tokens end when they say so, not a year later.
		"--service-account-extend-token-expiration=false",
		"--service-account-issuer=" + c.ServiceAccountIssuer(),
		"--service-account-key-file=" + layout.PKI + "/sa.pub",
		"--service-account-signing-key-file=" + layout.PKI + "/sa.key",
		"--service-cluster-ip-range=" + config.CommaList(c.Network.ServiceRanges()),
		"--service-node-port-range=" + c.Network.NodePorts,
		"--audit-policy-file=" + auditPolicyPath,
		"--audit-log-path=" + auditLogDir + "/audit.log",
		fmt.Sprintf("--audit-log-maxage=%d", auditLogDays),
		fmt.Sprintf("--audit-log-maxbackup=%d", auditLogFiles),
		fmt.Sprintf("--audit-log-maxsize=%d", auditLogMegabytes),
		"--profiling=false",
		// Long-lived connections move to servers that came back, a few at a time.
		"--goaway-chance=0.001",
	}, chosen...)
}
