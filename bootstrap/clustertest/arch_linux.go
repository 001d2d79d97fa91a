package clustertest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/node"
)

func (m *machine) arch() string {
	if strings.HasSuffix(m.name, "-2") {
		return arch.ARM64
	}
	return arch.AMD64
}

// uname returns the output of uname -m.
func (m *machine) uname() []byte {
	machine, _, _ := strings.Cut(arch.Triplet(m.arch()), "-")
	return []byte(machine)
}

// checkAgent returns an error if text names an agent, and not that of the machine's architecture.
func (m *machine) checkAgent(text []byte) error {
	own, err := agent.BinariesWithoutContent().InstallPath(m.arch())
	if err == nil && bytes.Contains(text, []byte(layout.Agents+"/slipway-")) && !bytes.Contains(text, []byte(own)) {
		return fmt.Errorf("%s has only the agent %s", m.name, own)
	}
	return err
}

// checkArch reports a violation for each resource of s that is for another architecture than m's.
func (w *World) checkArch(m *machine, s node.State) {
	for _, r := range s.Resources {
		foreign := slices.ContainsFunc(r.Blobs(), func(b node.Blob) bool { return b.MediaType != m.arch() })
		if foreign || r.File != nil && m.checkAgent(r.File.Content) != nil {
			w.violate("%s gets %s of another architecture", m.name, r.ID())
		}
	}
}
