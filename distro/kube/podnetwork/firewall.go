package podnetwork

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/flannel-io/flannel/pkg/ip"
	"github.com/flannel-io/flannel/pkg/lease"
	"github.com/flannel-io/flannel/pkg/trafficmngr/iptables"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/repair"
)

// resyncSeconds is how often upstream compares each of its iptables rules.
const resyncSeconds = 5

// firewall masquerades what pods send out of the cluster and lets their traffic be forwarded, with the tool that the
// configuration chooses. Rules stay when this process ends: pods go on.
type firewall struct {
	config          *netConf
	network, subnet netip.Prefix // of all pods and of this node's, in one IP family

	stopUpstream context.CancelFunc // ends the goroutines of the last write with iptables
}

func (f *firewall) family() family { return familyOf(f.network.Addr()) }

func (f *firewall) masquerades() bool { return !slices.Contains(f.config.NoMasquerade, f.network) }

// start writes the rules, and removes those of an earlier run that had other ranges or the other tool.
func (f *firewall) start(ctx context.Context, was previous) error {
	if err := checkBridgedTraffic(fmt.Sprintf("/proc/sys/net/bridge/bridge-nf-call-%stables", f.family().nftables)); err != nil {
		return err
	}
	if err := f.write(ctx, was); err != nil || !was.ran {
		return err
	}
	if err := f.cleanOther(ctx); err != nil {
		klog.Errorf("rules of the other tool may be left: %v", err) // they do what the new ones do
	}
	return nil
}

// repair writes the rules again if some are gone.
func (f *firewall) repair(ctx context.Context) error {
	missing, err := repair.Missing(f.family().af, f.required()...)
	if len(missing) == 0 {
		return err
	}
	klog.Warningf("putting the rules in %s back", missing[0])
	return f.write(ctx, previous{})
}

func (f *firewall) required() []repair.Rule {
	nat := []repair.Rule{{Table: "nat", Chain: "POSTROUTING", Mentions: iptablesMasquerade}, {Table: "nat", Chain: iptablesMasquerade}}
	filter := []repair.Rule{{Table: "filter", Chain: "FORWARD", Mentions: iptablesForward}, {Table: "filter", Chain: iptablesForward}}
	if table := f.family().table(); f.config.EnableNFTables {
		nat, filter = []repair.Rule{{Table: table, Chain: masqueradeChain}}, nil
		if f.family() == ipv4 {
			filter = []repair.Rule{{Table: table, Chain: loopbackChain}}
		}
	}
	if !f.masquerades() {
		return filter
	}
	return append(nat, filter...)
}

func (f *firewall) write(ctx context.Context, was previous) error {
	if f.config.EnableNFTables {
		return raiseTables(ctx, f.network, f.masquerades())
	}
	if f.stopUpstream != nil {
		f.stopUpstream()
	}
	ctx, f.stopUpstream = context.WithCancel(ctx)
	var manager iptables.IPTablesManager
	if err := manager.Init(ctx); err != nil {
		return fmt.Errorf("firewall: %w", err)
	}
	network4, network6 := toUpstream(f.network)
	if f.masquerades() {
		subnet4, subnet6 := toUpstream(f.subnet)
		oldNetwork, _ := toUpstream(cmp.Or(was.network, f.network))
		oldSubnet, _ := toUpstream(cmp.Or(was.subnet, f.subnet))
		err := manager.SetupAndEnsureMasqRules(ctx, network4, oldSubnet, oldNetwork, network6, subnet6, network6,
			&lease.Lease{Subnet: subnet4, IPv6Subnet: subnet6}, resyncSeconds, false)
		if err != nil {
			return fmt.Errorf("masquerade rules: %w", err)
		}
	}
	manager.SetupAndEnsureForwardRules(ctx, network4, network6, resyncSeconds)
	return nil
}

// toUpstream converts p to upstream's type for its family. The other result is empty.
func toUpstream(p netip.Prefix) (ip.IP4Net, ip.IP6Net) {
	if p.Addr().Is4() {
		return ip.FromIPNet(ipNetOf(p)), ip.IP6Net{}
	}
	return ip.IP4Net{}, ip.FromIP6Net(ipNetOf(p))
}

// checkBridgedTraffic finds out whether packets between two pods of one node pass the firewall.
// If not, a Service that leads back to the same node does not answer, with either tool: the reply
// would cross the bridge without its address being translated back.
func checkBridgedTraffic(sysctl string) error {
	text, err := os.ReadFile(sysctl)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is missing: load the kernel module br_netfilter", sysctl)
	}
	if err != nil {
		return fmt.Errorf("bridged traffic: %w", err)
	}
	if strings.TrimSpace(string(text)) != "1" {
		return fmt.Errorf("%s is %s: set it to 1, or Services do not reach pods of the same node",
			sysctl, strings.TrimSpace(string(text)))
	}
	return nil
}
