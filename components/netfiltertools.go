package components

import (
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/templates"
)

// netfilterTools gives a machine the nft or iptables that the CNI plugin portmap calls, if it lacks that. Scripts of
// these names run the programs in the image of flannel or kube-proxy, with that image's libraries.
func (in *Input) netfilterTools(n config.Node) ([]node.Resource, error) {
	network := in.Cluster.Network
	name, tool := "kube-proxy", "nft" // by default, portmap uses whichever there is
	commands := [][2]string{{"nft", "/usr/sbin/nft"}}
	if network.HasFlannel() {
		name = "flannel"
	}
	if network.HasFlannel() && network.Proxy != "nftables" {
		tool = "iptables"
		commands = [][2]string{{tool, "/usr/sbin/xtables-nft-multi iptables"}, {"ip6tables", "/usr/sbin/xtables-nft-multi ip6tables"}}
	}
	if n.Role == config.LoadBalancer || !slices.Contains(in.clusterImages(), name) ||
		!slices.Contains(in.Facts[n.Name].Layout.MissingTools, tool) {
		return nil, nil
	}
	image := in.Payload.Images[name]
	root := fmt.Sprintf("/opt/cni/slipway-tools-%.12s", strings.TrimPrefix(image.Manifest.Digest, "sha256:"))
	out := []node.Resource{{File: &node.File{Path: root, LayerOf: &node.ImageFile{Ref: image.Ref, Path: "/usr/sbin/nft"}}}}
	for _, c := range commands {
		script, err := templates.Render("netfilter-tool.sh", map[string]any{
			"Name": c[0], "Root": root, "Command": c[1], "Triplet": arch.Triplet(in.Payload.Arch), "Loader": arch.Loader(in.Payload.Arch),
		})
		if err != nil {
			return nil, err
		}
		out = append(out, textFile(in.programs(n)+"/"+c[0], 0o755, script))
	}
	return out, nil
}
