package components

import (
	"fmt"

	"github.com/slipway/slipway/internal/config"
)

// Platform holds the fields of an [Input] that depend on a machine's architecture.
type Platform struct {
	Payload     Payload
	ProgramPath string
}

// forMachine returns in with the [Platform] of n's machine.
func (in *Input) forMachine(n config.Node) (*Input, error) {
	if in.Platforms == nil {
		return in, nil
	}
	arch := in.Facts[n.Name].Arch
	p, ok := in.Platforms[arch]
	if !ok {
		return nil, fmt.Errorf("%s: no bundle was chosen for its architecture %q", n.Name, arch)
	}
	out := *in
	out.Payload, out.ProgramPath = p.Payload, p.ProgramPath
	return &out, nil
}
