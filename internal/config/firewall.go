package config

import (
	"github.com/zclconf/go-cty/cty"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Firewall is the firewall block. By default Slipway opens the cluster's ports in ufw and firewalld, and closes none.
type Firewall struct {
	Unmanaged bool // manage = false: Slipway prints the commands for ufw and firewalld, and does not run them
	Restrict  bool // only the machines that need them reach the cluster's own ports
}

// readFirewall needs the network block to be read.
func (d *draft) readFirewall(s hclfile.Section) {
	manage, set := s.Bool("manage")
	restrict, _ := s.Bool("restrict")
	d.Firewall = Firewall{Unmanaged: set && !manage, Restrict: restrict}
	if restrict && !d.Network.HasOwnPlugin() && !d.Network.Pods.IsValid() {
		s.Errorf(s.At("restrict"), "Unknown range of pods", "restrict lets pods reach the kubelets, so it needs their "+
			"addresses. In a new cluster, write the range of your pod network in the network block, such as "+
			"pods = \"10.244.0.0/16\". A running cluster must keep pods = false, so remove restrict there.")
	}
}

func (w writer) firewall(f Firewall) {
	w.settings("firewall", func(b writer) {
		if f.Unmanaged {
			b.body.SetAttributeValue("manage", cty.False)
		}
		b.boolean("restrict", f.Restrict)
	})
}
