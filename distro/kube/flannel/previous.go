package flannel

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/flannel-io/flannel/pkg/ip"
	"github.com/flannel-io/flannel/pkg/subnet"
	"github.com/google/renameio/v2"
)

// checkedLine is in the subnet file of a flannel that checks leases.
const checkedLine = "SLIPWAY_LEASES_CHECKED=true\n"

// writeSubnetFile writes upstream's subnet file for a node that has the range own, and adds checkedLine.
func writeSubnetFile(path string, config *subnet.Config, own ip.IP4Net, mtu int) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	own.IncrementIP() // the file names the bridge's address
	text := fmt.Appendf(nil, "FLANNEL_NETWORK=%s\nFLANNEL_SUBNET=%s\nFLANNEL_MTU=%d\nFLANNEL_IPMASQ=true\n%s", config.Network, own, mtu, checkedLine)
	return renameio.WriteFile(path, text, 0o644, renameio.WithTempDir(filepath.Dir(path)))
}

// readPrevious reads which ranges an earlier run wrote to its subnet file, so that iptables rules
// for other ones can be found and removed. Where there is no file, or none that makes sense, there
// are no such rules to find: /run is empty after a reboot, and so is the firewall.
func readPrevious(path string) previous {
	text, err := os.ReadFile(path)
	if err != nil {
		return previous{}
	}
	was := previous{unchecked: !strings.Contains(string(text), checkedLine)}
	for _, line := range strings.Split(string(text), "\n") {
		key, value, _ := strings.Cut(line, "=")
		_, cidr, err := net.ParseCIDR(value)
		if err != nil || cidr.IP.To4() == nil {
			continue
		}
		switch key {
		case "FLANNEL_NETWORK":
			was.network = ip.FromIPNet(cidr)
		case "FLANNEL_SUBNET":
			was.subnet = ip.FromIPNet(cidr)
		}
	}
	return was
}
