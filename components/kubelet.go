package components

import (
	"cmp"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubeletv1 "k8s.io/kubelet/config/v1beta1"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/templates"
)

// How long a machine that is shut down waits for its pods, and the part of it that is kept for critical ones.
const (
	shutdownGrace         = time.Minute
	shutdownGraceCritical = 20 * time.Second
)

// kubelet is the node agent. On a load-balancer node it stands alone: it runs static pods and has no API server.
func (in *Input) kubelet(n config.Node) ([]node.Resource, error) {
	config, err := encode(in.kubeletConfig(n))
	if err != nil {
		return nil, err
	}
	unit, err := templates.Render("kubelet.service", map[string]any{
		"GlobalProxy": in.Facts[n.Name].GlobalProxy,
		"Args":        in.kubeletArgs(n), "Environment": in.pathEnvironment(n), "Programs": in.programs(n),
		"Mounts": in.mountsOf(n, layout.KubeletService), "Domain": in.runtimeDomain(n.Name),
	})
	if err != nil {
		return nil, err
	}
	binary, err := in.binary("kube", in.programs(n)+"/kube")
	if err != nil {
		return nil, err
	}
	inputs := []node.Resource{
		binary, in.program(n, "kubelet"),
		textFile(layout.KubeletConfig, 0o600, config),
		textFile(layout.Units+"/kubelet.service", 0o600, unit),
	}
	secrets, err := in.kubeletSecrets(n)
	if err != nil {
		return nil, err
	}
	inputs = append(append(inputs, secrets...), in.noOverrides(n, layout.KubeletService)...)
	out := append([]node.Resource{dir(layout.Manifests, 0o700), logindDelay()}, inputs...)
	out = append(out, in.program(n, "kubectl"), in.program(n, "kube-proxy"))
	return append(out, node.Resource{Unit: &node.Unit{Name: layout.KubeletService, RestartOn: ids(inputs)}}), nil
}

// logindDelay lets the kubelet hold up a shutdown for that long. The kubelet would write the same file, and have logind
// read it; but then nobody would remove it.
// https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/kubelet/nodeshutdown/systemd/inhibit_linux.go
func logindDelay() node.Resource {
	return textFile("/etc/systemd/logind.conf.d/99-kubelet.conf", 0o644,
		fmt.Appendf(nil, "# Kubelet logind override\n[Login]\nInhibitDelayMaxSec=%.0f\n", shutdownGrace.Seconds()))
}

// program gives the multi-call binary the name of one of its programs, by which it is called, and by which its process is found.
func (in *Input) program(n config.Node, name string) node.Resource {
	return node.Resource{File: &node.File{Path: in.programs(n) + "/" + name, Link: "kube"}}
}

func (in *Input) kubeletArgs(n config.Node) []string {
	args := []string{
		"--hostname-override=" + n.Name,
		"--node-ip=" + n.Address.String(),
	}
	if n.Role == config.LoadBalancer {
		return args
	}
	args = append(args, "--kubeconfig="+layout.KubeletConf)
	if in.Cluster.Cloud == config.ExternalCloud {
		args = append(args, "--cloud-provider=external")
	}
	if labels := selfLabels(n); labels != "" {
		args = append(args, "--node-labels="+labels)
	}
	return args
}

func (in *Input) kubeletConfig(n config.Node) *kubeletv1.KubeletConfiguration {
	facts, c := in.Facts[n.Name], in.Cluster
	standalone := n.Role == config.LoadBalancer
	cfg := &kubeletv1.KubeletConfiguration{
		TypeMeta:                    metav1.TypeMeta{APIVersion: "kubelet.config.k8s.io/v1beta1", Kind: "KubeletConfiguration"},
		StaticPodPath:               layout.Manifests,
		Address:                     n.Address.String(),
		ReadOnlyPort:                0,
		CgroupDriver:                "cgroupfs",
		FailCgroupV1:                ptr.To(false), // where the machine has version 1, preflight warns
		ResolverConfig:              ptr.To(facts.ResolvConf),
		ContainerRuntimeEndpoint:    runtimeEndpoint,
		TLSMinVersion:               "VersionTLS12",
		TLSCipherSuites:             strongCiphers(),
		EvictionHard:                c.Kubelet.EvictionHard,
		MaxPods:                     int32(c.Kubelet.MaxPods),
		PodPidsLimit:                ptr.To(int64(cmp.Or(c.Kubelet.PodPidsLimit, config.DefaultPodPidsLimit))),
		ImageGCHighThresholdPercent: optional(c.Kubelet.ImageGCHighThresholdPercent),
		ImageGCLowThresholdPercent:  optional(c.Kubelet.ImageGCLowThresholdPercent),
		SeccompDefault:              ptr.To(true),
		EnableDebugFlagsHandler:     ptr.To(true), // the name covers logs, exec and port-forward too
		EnableProfilingHandler:      ptr.To(false),
		// As the kubelet has it by itself. Its file would say 0, which reads as never.
		StreamingConnectionIdleTimeout: metav1.Duration{Duration: 4 * time.Hour},
		// A reboot ends pods as they ask for it: first those of workloads, for which most allow half a minute, then what
		// the node itself runs on.
		ShutdownGracePeriod:             metav1.Duration{Duration: shutdownGrace},
		ShutdownGracePeriodCriticalPods: metav1.Duration{Duration: shutdownGraceCritical},
	}
	if facts.Layout.OptPrograms {
		cfg.VolumePluginDir = layout.Kubelet + "/volumeplugins" // the default is in /usr
	}
	if systemdCgroup(facts) {
		cfg.CgroupDriver = "systemd"
	}
	cfg.Authentication.Anonymous.Enabled = ptr.To(false)
	cfg.Authentication.Webhook.Enabled = ptr.To(!standalone)
	if standalone {
		// Without an API server there is nobody to ask who may do what: so nobody is let in, by any means.
		cfg.Address = "127.0.0.1"
		cfg.Authorization.Mode = kubeletv1.KubeletAuthorizationModeAlwaysAllow
		return cfg
	}
	cfg.Authentication.X509.ClientCAFile = layout.PKI + "/ca.crt"
	cfg.Authorization.Mode = kubeletv1.KubeletAuthorizationModeWebhook
	if in.Joined {
		// It asked the cluster for its certificates, and does so again before they end.
		cfg.RotateCertificates, cfg.ServerTLSBootstrap = true, true
	} else {
		cfg.TLSCertFile = layout.KubeletPKI + "/kubelet.crt"
		cfg.TLSPrivateKeyFile = layout.KubeletPKI + "/kubelet.key"
	}
	cfg.ClusterDNS = []string{in.DNSAddress().String()}
	cfg.ClusterDomain = c.Network.DNS
	cfg.RegisterWithTaints = in.Taints(n)
	if c.Cloud == config.OwnCloud { // --cloud-provider=external sets this taint, too, but the kubelet would then stop reporting its address
		cfg.RegisterWithTaints = append(cfg.RegisterWithTaints, corev1.Taint{Key: UninitializedTaint, Value: "true", Effect: corev1.TaintEffectNoSchedule})
	}
	return cfg
}

func optional(n int) *int32 {
	if n == 0 {
		return nil
	}
	return ptr.To(int32(n))
}
