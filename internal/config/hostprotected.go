package config

import (
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// The limits of inotify that Slipway sets on nodes. A host block may raise them.
const (
	InotifyInstances = 8192
	InotifyWatches   = 524288
)

// sysctlRefusal returns why a host block cannot set the kernel parameter to value, or "" if it can.
func (d *draft) sysctlRefusal(key, value string) string {
	const network, balancer, kubelet = "the cluster's network needs", "the load balancer needs", "the kubelet sets"
	fixed := map[string][2]string{
		"net.ipv4.ip_forward": {network, "1"}, "net.ipv4.conf.all.forwarding": {network, "1"},
		"net.ipv4.conf.default.forwarding":   {network, "1"},
		"net.bridge.bridge-nf-call-iptables": {network, "1"}, "net.bridge.bridge-nf-call-ip6tables": {network, "1"},
		"net.ipv4.ip_nonlocal_bind": {balancer, "1"}, "net.ipv6.ip_nonlocal_bind": {balancer, "1"},
		"vm.overcommit_memory": {kubelet, "1"}, "vm.panic_on_oom": {kubelet, "0"},
		"kernel.panic": {kubelet, "10"}, "kernel.panic_on_oops": {kubelet, "1"},
		"kernel.keys.root_maxkeys": {kubelet, "1000000"}, "kernel.keys.root_maxbytes": {kubelet, "25000000"},
		"kernel.modules_disabled": {"to load modules, Slipway needs", "0"},
	}
	if d.Network.HasIPv6() {
		for _, conf := range []string{"net.ipv6.conf.all.", "net.ipv6.conf.default."} {
			fixed[conf+"forwarding"], fixed[conf+"disable_ipv6"] = [2]string{network, "1"}, [2]string{network, "0"}
		}
	}
	if f, ok := fixed[key]; ok && value != f[1] {
		return fmt.Sprintf("%s cannot be %s: %s %s. Remove it.", key, value, f[0], f[1])
	}
	conntrack, _ := d.KubeProxy.For(Node{})["conntrack"].(map[string]any)
	field := map[string]string{
		"max": "maxPerCore", "tcp_timeout_established": "tcpEstablishedTimeout", "tcp_timeout_close_wait": "tcpCloseWaitTimeout",
		"udp_timeout": "udpTimeout", "udp_timeout_stream": "udpStreamTimeout",
	}[strings.TrimPrefix(key, "net.netfilter.nf_conntrack_")]
	if v := conntrack[field]; v != nil && v != int64(0) && v != "0s" {
		return fmt.Sprintf("kube-proxy sets %s, because its config has conntrack.%s. Remove one of them.", key, field)
	}
	least, ok := map[string]int{"fs.inotify.max_user_instances": InotifyInstances,
		"fs.inotify.max_user_watches": InotifyWatches}[key]
	if n, err := strconv.Atoi(value); ok && (err != nil || n < least) {
		return fmt.Sprintf("%s cannot be %s: Slipway sets %d, for nodes with many pods. Raise it, or remove it.", key,
			value, least)
	}
	return ""
}

// hostPathRefusal returns why a host block cannot have a file at name, or "" if it can. It knows the paths that are the
// same on all machines. A plan refuses the other files that Slipway manages.
func (d *draft) hostPathRefusal(name string) string {
	if !path.IsAbs(name) || path.Clean(name) != name || name == "/" || !hclfile.Printable(name) {
		return fmt.Sprintf("%q is no clean absolute path, such as /etc/multipath.conf.", name)
	}
	if path.Dir(name) == layout.Manifests {
		return staticPodRefusal(path.Base(name))
	}
	if strings.Contains(name, "/.ssh/authorized_keys") {
		return fmt.Sprintf("A host block cannot have %s. A mistake in it would lock Slipway out of all machines.", name)
	}
	const own = "Slipway manages it"
	data := []string{d.Volumes.Directory}
	for _, n := range d.Nodes {
		data = append(data, n.Volumes)
		for _, dir := range []string{layout.Containerd, layout.Kubelet, layout.Etcd} {
			data = append(data, path.Join(d.DataDir(n), path.Base(dir)))
		}
	}
	if d.Network.HasFlannel() {
		data = append(data, layout.PodNetworks)
	}
	// The kubelet only reads these.
	if strings.HasPrefix(name, layout.Kubelet+"/seccomp/") || name == layout.Kubelet+"/config.json" {
		return ""
	}
	for _, p := range []struct {
		why   string
		paths []string // a path also stands for all below it; a final * for any ending
	}{
		{"Use a component block for the files of the control plane, or " + layout.Manifests + " for a static pod",
			[]string{layout.Kubernetes}},
		{"Use the containerd and registry blocks",
			[]string{layout.ContainerdConf, layout.Registries, layout.Units + "/containerd.service*"}},
		{"Use the kubelet block", []string{layout.KubeletConfig, layout.Units + "/kubelet.service*"}},
		{own, append(data, layout.Kubelet, layout.Etcd, layout.Containerd, layout.Home+"*", layout.Settings,
			layout.PodLogs,
			layout.Units+"/slipway*", layout.Units+"/swap.d", "/etc/sysctl.d/99-zz-slipway.conf", "/etc/modules-load.d/slipway.conf")},
		{"Slipway edits it, or needs it to log in", []string{
			"/etc/fstab", "/etc/passwd", "/etc/group", "/etc/shadow", "/etc/gshadow", "/etc/sudoers", "/etc/machine-id",
			"/etc/ssh/ssh_host_*",
		}},
		{"It does not last through a reboot. Use sysctls for kernel parameters",
			[]string{"/proc", "/sys", "/dev", "/run", "/var/run"}},
	} {
		for _, protected := range p.paths {
			prefix, anyEnding := strings.CutSuffix(protected, "*")
			isBelow := strings.HasPrefix(name+"/", prefix+"/") || anyEnding && strings.HasPrefix(name, prefix)
			if protected != "" && (isBelow || strings.HasPrefix(prefix, name+"/")) {
				return fmt.Sprintf("A host block cannot have %s. %s.", name, p.why)
			}
		}
	}
	return ""
}

// staticPodRefusal returns why a host block cannot have a static pod's manifest of that file name, or "" if it can.
func staticPodRefusal(file string) string {
	ownPods := []string{"etcd", layout.APIServer, layout.ControllerManager, layout.Scheduler, "haproxy", "keepalived"}
	for _, own := range ownPods {
		if strings.HasPrefix(file, own) {
			return fmt.Sprintf("Names that begin with %s are kept for Slipway's static pod. Rename the file and its pod.", own)
		}
	}
	return ""
}
