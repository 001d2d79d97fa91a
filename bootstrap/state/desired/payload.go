package desired

import (
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/node"
)

// Payload converts a bundle's manifest to the programs and images, by name, from which package components renders the
// desired state.
func Payload(m bundle.Manifest) components.Payload {
	p := components.Payload{
		Arch: m.Arch, Binaries: map[string]node.Binary{}, Images: map[string]node.Image{}, Sources: map[string]string{},
	}
	for _, b := range m.Binaries {
		p.Binaries[b.Name] = *b.Resource("").Binary
	}
	for _, i := range m.Images {
		p.Images[i.Name], p.Sources[i.Name] = *i.Resource().Image, i.Source
		if i.Added {
			p.Added = append(p.Added, i.Name)
		}
	}
	return p
}

// readPlatforms returns [components.Input.Platforms] for the machines whose facts f has.
func readPlatforms(f *fleet.Fleet) (map[string]components.Platform, error) {
	bundles, err := f.SelectBundles()
	if err != nil {
		return nil, err
	}
	platforms := map[string]components.Platform{}
	for _, b := range bundles {
		p := components.Platform{Payload: Payload(b.Manifest())}
		if p.ProgramPath, err = f.Binaries.InstallPath(p.Payload.Arch); err != nil {
			return nil, err
		}
		platforms[p.Payload.Arch] = p
	}
	return platforms, nil
}
