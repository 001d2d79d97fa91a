package config

import (
	"github.com/slipway/slipway/internal/config/hclfile"
)

// Values of the network block's attributes.
const (
	Flannel = "flannel" // plugin: Slipway runs flannel as the pod network
	None    = "none"    // plugin, proxy or pods: the user's own pod network provides it
)

// flannelOnly are the attributes that mean nothing to another pod network.
var flannelOnly = [...]string{"backend", "policies", "mtu", "masquerade"}

// HasFlannel reports whether Slipway runs the pod network. If not, the user brings one.
func (n Network) HasFlannel() bool { return n.Plugin != None }

// HasProxy reports whether Slipway runs kube-proxy.
func (n Network) HasProxy() bool { return n.Proxy != None }

// PodRange returns the pod ranges as a [CommaList], or "" if the cluster has none (pods = "none").
func (n Network) PodRange() string { return CommaList(n.PodRanges()) }

// readPlugin comes after the block's other attributes, and refuses those that do not suit the plugin.
func (d *draft) readPlugin(s hclfile.Section, n Network, noPodRange bool) Network {
	d.Places.Plugin, d.Places.Proxy = s.At("plugin"), s.At("proxy")
	if s.Block == nil {
		d.Places.Plugin, d.Places.Proxy = d.clusterAt, d.clusterAt
	}
	if n.Plugin = s.Choice("plugin", Flannel, Flannel, None); n.HasFlannel() {
		if !n.HasProxy() {
			d.Errorf(s.At("proxy"), "Services need a proxy", "flannel does not replace kube-proxy, so no Service would answer. Remove proxy, or write plugin = \"none\" and bring a network that does.")
		}
		if noPodRange {
			d.Errorf(s.At("pods"), "Pods need a range", "flannel takes the pods' addresses from this range. Name one, or write plugin = \"none\" and bring a network that has its own.")
		}
		return n
	}
	for _, name := range flannelOnly {
		if s.Has(name) {
			d.Errorf(s.At(name), "Setting of flannel", "%s has no effect with plugin = \"none\". Remove it here, and set it in your own pod network.", name)
		}
	}
	n.Backend, n.MTU, n.Masquerade, n.IgnorePolicies = "", 0, "", false // flannel's defaults
	return n
}

func (w writer) plugin(n Network) {
	w.text("plugin", n.Plugin)
	if !n.HasFlannel() && !n.Pods.IsValid() {
		w.text("pods", None)
	}
}
