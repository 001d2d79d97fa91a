package flannel

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/renameio/v2"
)

// checkedLine is in the subnet file of a flannel that checks leases.
const checkedLine = "SLIPWAY_LEASES_CHECKED=true\n"

// previous describes the last run of a flannel since the machine started.
type previous struct {
	ran             bool
	network, subnet netip.Prefix // its IPv4 ranges
	unchecked       bool         // it was upstream's flannel, before a takeover; that accepts every lease
}

// writeSubnetFile writes upstream's subnet file, and adds checkedLine. subnets has the node's range in each network.
func writeSubnetFile(path string, config *netConf, subnets []netip.Prefix, mtu int) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	var text []byte
	for i, network := range config.networks() {
		key := "FLANNEL"
		if network.Addr().Is6() {
			key = "FLANNEL_IPV6"
		}
		text = fmt.Appendf(text, "%[1]s_NETWORK=%[2]s\n%[1]s_SUBNET=%[3]s\n", key, network, bridgeAddress(subnets[i]))
	}
	text = fmt.Appendf(text, "FLANNEL_MTU=%d\nFLANNEL_IPMASQ=%t\n%s", mtu, len(config.NoMasquerade) < len(subnets), checkedLine)
	return renameio.WriteFile(path, text, 0o644, renameio.WithTempDir(filepath.Dir(path)))
}

// readPrevious reads the subnet file of an earlier run. Without that file there are no old rules to find: /run is empty
// after a reboot, and so is the firewall.
func readPrevious(path string) previous {
	text, err := os.ReadFile(path)
	if err != nil {
		return previous{}
	}
	was := previous{ran: true, unchecked: !strings.Contains(string(text), checkedLine)}
	for _, line := range strings.Split(string(text), "\n") {
		key, value, _ := strings.Cut(line, "=")
		switch cidr, err := netip.ParsePrefix(value); {
		case err != nil || !cidr.Addr().Is4():
		case key == "FLANNEL_NETWORK":
			was.network = cidr.Masked()
		case key == "FLANNEL_SUBNET":
			was.subnet = cidr.Masked()
		}
	}
	return was
}
