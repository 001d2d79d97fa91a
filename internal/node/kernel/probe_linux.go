package kernel

import (
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
)

// probe tries a feature for real on a kernel without loadable modules. known is false for a
// module that there is no way to try.
func (k Kernel) probe(module string) (works, known bool) {
	switch module {
	case "overlay":
		b, err := os.ReadFile(k.m.Path("/proc/filesystems"))
		return err == nil && slices.Contains(strings.Fields(string(b)), "overlay"), true
	case "br_netfilter":
		_, err := os.Stat(k.m.Path("/proc/sys/net/bridge/bridge-nf-call-iptables"))
		return err == nil, true
	case "bridge":
		return worksInNewNetNS(func() error {
			return netlink.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "probe"}})
		}), true
	case "veth":
		return worksInNewNetNS(func() error {
			return netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "probe"}, PeerName: "peer"})
		}), true
	case "vxlan":
		return worksInNewNetNS(func() error {
			return netlink.LinkAdd(&netlink.Vxlan{
				LinkAttrs: netlink.LinkAttrs{Name: "probe"}, VxlanId: 1, Port: layout.VXLANPort,
			})
		}), true
	case "nf_tables":
		return worksInNewNetNS(askNftables), true
	case "nf_conntrack":
		_, err := os.Stat(k.m.Path("/proc/sys/net/netfilter/nf_conntrack_max"))
		return err == nil, true
	case "ip_vs":
		return worksInNewNetNS(askIPVS), true
	case "dummy":
		return worksInNewNetNS(func() error {
			return netlink.LinkAdd(&netlink.Dummy{LinkAttrs: netlink.LinkAttrs{Name: "probe"}})
		}), true
	}
	return false, false
}

// worksInNewNetNS runs try in a network namespace of its own, so that the machine's is not touched.
func worksInNewNetNS(try func() error) bool {
	result := make(chan bool)
	go func() {
		defer exit.OnPanic()
		// The thread is never unlocked: it ends with this goroutine, and the namespace with it.
		runtime.LockOSThread()
		result <- unix.Unshare(unix.CLONE_NEWNET) == nil && try() == nil
	}()
	return <-result
}

// askNftables asks for the generation of the rule set, which any nf_tables can tell.
func askNftables() error {
	const getGeneration = unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETGEN
	request := nl.NewNetlinkRequest(getGeneration, unix.NLM_F_ACK)
	request.AddData(&nl.Nfgenmsg{NfgenFamily: unix.AF_UNSPEC, Version: nl.NFNETLINK_V0})
	_, err := request.Execute(unix.NETLINK_NETFILTER, 0)
	return err
}

// askIPVS asks for the family of messages that configures IPVS.
func askIPVS() error {
	_, err := netlink.GenlFamilyGet("IPVS")
	return err
}
