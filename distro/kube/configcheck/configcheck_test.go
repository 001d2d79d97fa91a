package configcheck

import (
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	const (
		kubelet = "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"
		proxy   = "apiVersion: kubeproxy.config.k8s.io/v1alpha1\nkind: KubeProxyConfiguration\nmode: iptables\n"
	)
	for text, want := range map[string]string{
		kubelet + "singleProcessOOMKill: false":        "",
		kubelet + "maxParallelImagePulls: 0":           "maxParallelImagePulls",
		kubelet + "cpuManagerPolicyOptions: {full: x}": "cpuManagerPolicyOptions",
		kubelet + "maxPod: 5":                          "maxPod",
		proxy + "iptables: {syncPeriod: 10s}":          "",
		proxy + "iptables: {masqueradeBit: 40}":        "MasqueradeBit",
		"apiVersion: v1\nkind: Pod":                    "Pod",
	} {
		if err := check([]byte(text)); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngot %v, want an error about %q", text, err, want)
		}
	}
}
