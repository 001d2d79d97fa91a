package components

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubeletv1 "k8s.io/kubelet/config/v1beta1"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeflags"
)

// How long a machine that is shut down waits for its pods, and the part of it that is kept for critical ones.
const (
	shutdownGrace         = time.Minute
	shutdownGraceCritical = 20 * time.Second
)

// KubeletConfig returns the fields of the KubeletConfiguration of n: Slipway's, with those of the cluster file merged
// over them. It returns an error if the cluster file sets a protected field.
func (in *Input) KubeletConfig(n config.Node) (map[string]any, error) {
	own, overlay := in.ownKubeletConfig(n), in.kubeletOverlay(n)
	if overlay["evictionHard"] != nil && len(own.EvictionHard) == 0 { // the kubelet would drop its other thresholds
		own.MergeDefaultEvictionSettings = ptr.To(true)
	}
	gates, _ := overlay["featureGates"].(map[string]any)
	byPriority, _ := overlay["shutdownGracePeriodByPodPriority"].([]any)
	if len(byPriority) > 0 || gates["GracefulNodeShutdown"] == false {
		own.ShutdownGracePeriod, own.ShutdownGracePeriodCriticalPods = metav1.Duration{}, metav1.Duration{}
	}
	if grace, err := time.ParseDuration(fmt.Sprint(overlay["shutdownGracePeriod"])); err == nil && grace < shutdownGrace {
		own.ShutdownGracePeriodCriticalPods.Duration = (grace / 3).Truncate(time.Second)
	}
	u, err := toUnstructured(own)
	if err != nil {
		return nil, err
	}
	return withOverlay(kubeflags.Kubelet, u.Object, overlay)
}

func (in *Input) kubeletOverlay(n config.Node) map[string]any {
	facts := in.Facts[n.Name]
	overlay := maps.Clone(in.Cluster.Kubelet.OverlayFor(n, facts.CPUs, facts.MemoryBytes))
	// The file can only ask for rotation, which every node has in the way that suits its role.
	delete(overlay, "rotateCertificates")
	delete(overlay, "serverTLSBootstrap")
	return overlay
}

// ownKubeletConfig returns Slipway's settings, with the attributes of the kubelet block.
func (in *Input) ownKubeletConfig(n config.Node) *kubeletv1.KubeletConfiguration {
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
	if n.Role == config.Worker {
		// The approver refuses control planes, which renew their kubelets' certificates themselves.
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
