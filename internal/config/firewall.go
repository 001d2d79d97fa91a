package config

import (
	"github.com/zclconf/go-cty/cty"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Firewall is the firewall block. By default Slipway opens the cluster's ports in ufw and firewalld, and closes them to
// all that do not need them.
type Firewall struct {
	Unmanaged bool // manage = false: Slipway prints the commands for ufw and firewalld, and does not run them
	Restrict  Restriction
}

// Restriction says whether only the machines that need them reach the cluster's own ports, its pods and its Services.
type Restriction int

// The values of [Restriction].
const (
	Restricted   Restriction = iota // the default
	Unrestricted                    // restrict = false

	// RestrictedLater is the value of a stored declaration from before restrict was the default. Its cluster is open,
	// though nobody has asked for that. An upgrade by hand closes it, and so does an apply.
	RestrictedLater
)

func (d *draft) readFirewall(s hclfile.Section) {
	manage, set := s.Bool("manage")
	d.Firewall = Firewall{Unmanaged: set && !manage}
	switch restrict, set := s.Bool("restrict"); {
	case set && !restrict:
		d.Firewall.Restrict = Unrestricted
	case !set && d.opts.stored:
		d.Firewall.Restrict = RestrictedLater
	}
}

func (w writer) firewall(f Firewall) {
	w.settings("firewall", func(b writer) {
		if f.Unmanaged {
			b.body.SetAttributeValue("manage", cty.False)
		}
		if f.Restrict != RestrictedLater { // also the default, which tells this declaration from an old one
			b.body.SetAttributeValue("restrict", cty.BoolVal(f.Restrict == Restricted))
		}
	})
}
