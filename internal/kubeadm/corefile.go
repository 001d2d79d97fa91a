package kubeadm

import (
	"slices"
	"strings"

	"github.com/slipway/slipway/templates"
)

// dns tells the operator if the cluster's Corefile has other settings than Slipway's. kubeadm's unchanged one has the same.
func (r *reading) dns() {
	own, err := templates.Render("Corefile", map[string]any{"Domain": r.cluster.Network.DNS, "Forward": true, "Upstreams": nil, "Forwards": nil})
	if err != nil {
		r.refuse("report this as a bug of Slipway", "CoreDNS's Corefile cannot be compared: %v", err)
		return
	}
	if !slices.Equal(corefileSettings(r.corefile), corefileSettings(string(own))) {
		r.tell("CoreDNS: its Corefile (ConfigMap kube-system/coredns) is not the one that kubeadm writes, and Slipway's takes its place: what was added to it, such as zones of your own, ends")
	}
}

// corefileSettings returns the lines of a Corefile in sorted order, each prefixed with the blocks around it.
// It drops comments and extra spaces. It returns nil for a file with very long lines or deep blocks.
func corefileSettings(text string) (settings []string) {
	var blocks []string
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		line = strings.Join(strings.Fields(line), " ")
		if line == "}" && len(blocks) > 0 {
			blocks = blocks[:len(blocks)-1]
		} else if line != "" {
			settings = append(settings, strings.Join(blocks, "")+line)
		}
		if strings.HasSuffix(line, "{") {
			blocks = append(blocks, line)
		}
		if len(blocks) > 2 || len(line) > 1000 { // no such Corefile is like Slipway's, and the prefixes must stay small
			return nil
		}
	}
	slices.Sort(settings)
	return settings
}
