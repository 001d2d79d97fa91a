package desired

import (
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/node"
)

// Payload converts a bundle's manifest to the programs and images, by name, from which package components renders the
// desired state.
func Payload(m bundle.Manifest) components.Payload {
	p := components.Payload{Binaries: map[string]node.Binary{}, Images: map[string]node.Image{}}
	p.NoEnforcer, p.NoCloud = m.Versions[bundle.PolicyPlugin] == "", m.Versions[bundle.CloudController] == ""
	p.NoIPv6 = m.Versions[bundle.FlannelIPv6] == ""
	for _, b := range m.Binaries {
		p.Binaries[b.Name] = *b.Resource("").Binary
	}
	for _, i := range m.Images {
		p.Images[i.Name] = *i.Resource().Image
		if i.Added {
			p.Added = append(p.Added, i.Name)
		}
	}
	return p
}
