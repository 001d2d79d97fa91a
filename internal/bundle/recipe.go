package bundle

import (
	"slices"

	"github.com/slipway/slipway/internal/bundle/compile"
)

// The roles of machines, as the spec names them.
const (
	controlPlane = "control-plane"
	worker       = "worker"
	loadBalancer = "load-balancer"
)

// recipe says what a bundle is made of.
type recipe struct {
	parts    []compile.Part
	binaries []binaryRecipe
	images   []imageRecipe
	packages []string // Debian packages whose versions the manifest tells
	crds     crdSource
}

type binaryRecipe struct {
	name  string
	part  string // that makes it; one that is many programs is chosen by the name it is called by
	roles []string
	image string // name of one whose layers hold the part; "" for a blob of its own
}

type imageRecipe struct {
	name       string
	version    string // name of the part or Debian package whose version is the image's; "a+b" has those of both
	roles      []string
	layers     []layer
	entrypoint []string
}

// recipeOf is the recipe of a real bundle.
func recipeOf(parts []compile.Part) recipe {
	return recipe{
		parts:    parts,
		binaries: binaries(),
		images:   images(),
		packages: []string{"haproxy", "keepalived", "nftables", "iptables", "conntrack"},
		crds:     crdSource{"coredns", "go.universe.tf/metallb/controller", "config/crd/bases/*.yaml"},
	}
}

func binaries() []binaryRecipe {
	everywhere := []string{controlPlane, worker, loadBalancer}
	withPods := []string{controlPlane, worker}
	return []binaryRecipe{
		// What an image holds anyway is not sent again.
		{"kube", "kube", everywhere, "kube"}, // a load balancer has a kubelet for its static pods
		{"containerd", "containerd", everywhere, ""},
		{"containerd-shim-runc-v2", "containerd-shim-runc-v2", everywhere, ""},
		{"ctr", "containerd", everywhere, ""},
		{"crictl", "crictl", everywhere, ""},
		{"runc", "runc", everywhere, ""},
		{"bridge", "bridge", withPods, ""},
		{"host-local", "host-local", withPods, ""},
		{"loopback", "loopback", withPods, ""},
		{"portmap", "portmap", withPods, ""},
		{"etcdctl", "etcd", []string{controlPlane}, "etcd"},
		{"etcdutl", "etcd", []string{controlPlane}, "etcd"},
		{Helm, Helm, []string{}, ""}, // for the operator
	}
}

func images() []imageRecipe {
	everywhere := []string{controlPlane, worker, loadBalancer}
	withPods := []string{controlPlane, worker}
	kube := layer{parts: []string{"kube"}}
	addons := layer{parts: []string{"coredns"}} // and all that its part links to
	// iptables is the nftables-backed one, as everywhere since Debian 10. Maintainer scripts, which
	// do not run here, would set these links.
	firewall := layer{debian: "kube-proxy", links: map[string]string{
		"usr/sbin/iptables": "xtables-nft-multi", "usr/sbin/iptables-save": "xtables-nft-multi", "usr/sbin/iptables-restore": "xtables-nft-multi",
		"usr/sbin/ip6tables": "xtables-nft-multi", "usr/sbin/ip6tables-save": "xtables-nft-multi", "usr/sbin/ip6tables-restore": "xtables-nft-multi",
	}}
	balancer := layer{debian: "loadbalancer", users: []string{"haproxy:99", "keepalived_script:98"}}
	return []imageRecipe{
		{"kube", "kube", everywhere, []layer{kube}, nil}, // of the kubelet, too
		// What images have in common comes first in them, so that machines fetch and unpack it once.
		{"kube-proxy", "kube", withPods, []layer{kube, firewall}, []string{"/usr/local/bin/kube-proxy"}},
		// It calls nft or iptables. Each version of Kubernetes has another file of it.
		{"flannel", "flannel+kube", withPods, []layer{kube, firewall, {parts: []string{policyPlugin}}}, []string{"/usr/local/bin/flannel"}},
		{"etcd", "etcd", []string{controlPlane}, []layer{{parts: []string{"etcd"}}}, []string{"/usr/local/bin/etcd"}},
		{"pause", "pause", everywhere, []layer{{parts: []string{"pause"}}}, []string{"/usr/local/bin/pause"}},
		{"coredns", "coredns", withPods, []layer{addons}, []string{"/usr/local/bin/coredns"}},
		{"local-path-provisioner", "local-path-provisioner", withPods, []layer{addons}, []string{"/usr/local/bin/local-path-provisioner"}},
		{"metallb", "metallb", withPods, []layer{addons}, []string{"/usr/local/bin/metallb-controller"}},
		{"metrics-server", "metrics-server", withPods, []layer{addons}, []string{"/usr/local/bin/metrics-server"}},
		{"loadbalancer", "haproxy", everywhere, []layer{balancer}, []string{"/usr/sbin/haproxy"}},
	}
}

// lists are the lists of Debian packages that r's images need, each once, in order.
func (r recipe) lists() (names []string) {
	for _, image := range r.images {
		for _, l := range image.layers {
			if l.debian != "" && !slices.Contains(names, l.debian) {
				names = append(names, l.debian)
			}
		}
	}
	return names
}
