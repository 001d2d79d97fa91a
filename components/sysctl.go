package components

import (
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

var acceptRAKey = regexp.MustCompile(`^net\.ipv6\.conf\.[\w/-]+\.accept_ra$`)

func (in *Input) sysctls(n config.Node) []node.Sysctl {
	var out []node.Sysctl
	if in.RunsBalancer(n) && in.Cluster.LoadBalancer.Kind == config.VIP {
		// HAProxy listens on the shared address also while another node holds it.
		key := "net.ipv4.ip_nonlocal_bind"
		if in.Cluster.Endpoint.Addr().Is6() {
			key = "net.ipv6.ip_nonlocal_bind"
		}
		out = append(out, node.Sysctl{Key: key, Value: "1"})
	}
	if n.Role == config.LoadBalancer {
		return out
	}
	out = append(out,
		node.Sysctl{Key: "net.ipv4.ip_forward", Value: "1"},
		node.Sysctl{Key: "net.bridge.bridge-nf-call-iptables", Value: "1"},
		node.Sysctl{Key: "net.bridge.bridge-nf-call-ip6tables", Value: "1", Optional: !in.Cluster.Network.HasIPv6()},
	)
	if in.Cluster.Network.HasIPv6() {
		// These come first. Forwarding deletes the routes from router advertisements, unless accept_ra is 2.
		for _, key := range in.Facts[n.Name].Layout.AcceptRA {
			if acceptRAKey.MatchString(key) {
				out = append(out, node.Sysctl{Key: key, Value: "2", Optional: true})
			}
		}
		out = append(out,
			node.Sysctl{Key: "net.ipv6.conf.all.forwarding", Value: "1"},
			node.Sysctl{Key: "net.ipv6.conf.default.disable_ipv6", Value: "0"}, // for the bridge and the tunnel
		)
	}
	out = append(out, in.conntrackTimeouts(n)...)
	if in.Facts[n.Name].Container != "" {
		return out // the rest belongs to the kernel as a whole, which is not this machine's own
	}
	if in.kubeletOverlay(n)["protectKernelDefaults"] == true { // the kubelet then only checks these, and the next three
		out = append(out,
			node.Sysctl{Key: "vm.panic_on_oom", Value: "0"},
			node.Sysctl{Key: "kernel.keys.root_maxkeys", Value: "1000000"},
			node.Sysctl{Key: "kernel.keys.root_maxbytes", Value: "25000000"},
		)
	}
	return append(out,
		// What the kubelet would set itself.
		node.Sysctl{Key: "vm.overcommit_memory", Value: "1", Optional: true},
		node.Sysctl{Key: "kernel.panic", Value: "10", Optional: true},
		node.Sysctl{Key: "kernel.panic_on_oops", Value: "1", Optional: true},
		// Many pods with file watchers exhaust the default of 128.
		node.Sysctl{Key: "fs.inotify.max_user_instances", Value: strconv.Itoa(config.InotifyInstances), Optional: true},
		node.Sysctl{Key: "fs.inotify.max_user_watches", Value: strconv.Itoa(config.InotifyWatches), Optional: true},
	)
}

// conntrackTimeouts returns the timeouts that kube-proxy would set itself, which it cannot inside a container. They
// have the values of kube-proxy's config, so that the two do not overwrite each other. There, 0 leaves a timeout alone.
func (in *Input) conntrackTimeouts(n config.Node) (out []node.Sysctl) {
	conntrack, _ := in.Cluster.KubeProxy.For(n)["conntrack"].(map[string]any)
	add := func(name, field string, timeout time.Duration) {
		if given, err := time.ParseDuration(fmt.Sprint(conntrack[field])); err == nil {
			timeout = given
		}
		if seconds := int(timeout.Seconds()); seconds > 0 {
			out = append(out, node.Sysctl{Key: "net.netfilter.nf_conntrack_tcp_timeout_" + name, Value: strconv.Itoa(seconds), Optional: true})
		}
	}
	add("established", "tcpEstablishedTimeout", 24*time.Hour)
	add("close_wait", "tcpCloseWaitTimeout", time.Hour)
	return out
}
