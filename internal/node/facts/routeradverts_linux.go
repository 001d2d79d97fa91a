package facts

import (
	"io/fs"
	"os"
	"strings"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// acceptRAKeys returns the parameter accept_ra of each interface that would stop accepting router advertisements when
// the machine forwards IPv6, and of each for which Slipway has already prevented that.
// Source: https://docs.kernel.org/networking/ip-sysctl.html
func acceptRAKeys(m machine.Machine, inv *inventory.Inventory) (keys []string, _ error) {
	const conf = "/proc/sys/net/ipv6/conf/"
	interfaces, err := os.ReadDir(m.Path(conf))
	for _, i := range interfaces {
		name := i.Name()
		if name == "all" || name == "default" || name == "lo" || strings.HasPrefix(name, "veth") || inventory.IsPodLink(name) {
			continue
		}
		key := "net.ipv6.conf." + strings.ReplaceAll(name, ".", "/") + ".accept_ra"
		accepts := m.FirstLine(conf+name+"/accept_ra") == "1" && m.FirstLine(conf+name+"/forwarding") == "0"
		if accepts || inv.Entry(node.KindSysctl.ID(key)) != nil {
			keys = append(keys, key)
		}
	}
	return keys, machine.Ignore(fs.ErrNotExist, err)
}
