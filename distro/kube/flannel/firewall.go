package flannel

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/flannel-io/flannel/pkg/ip"
	"github.com/flannel-io/flannel/pkg/lease"
	"github.com/flannel-io/flannel/pkg/subnet"
	"github.com/flannel-io/flannel/pkg/trafficmngr/iptables"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/repair"
)

// resyncSeconds is how often upstream compares each of its iptables rules.
const resyncSeconds = 5

// previous is what the rules on this machine were made for, if an earlier run left any.
type previous struct {
	network, subnet ip.IP4Net
	unchecked       bool // the earlier run was an older flannel, which accepted every lease
}

// firewall masquerades what pods send out of the cluster and lets their traffic be forwarded, with the tool that the
// configuration chooses. Rules stay when this process ends: pods go on.
type firewall struct {
	config *subnet.Config
	own    *lease.Lease

	stopUpstream context.CancelFunc // ends the goroutines of the last write with iptables
}

// start writes the rules, and removes those of an earlier run that had other ranges or the other tool.
func (f *firewall) start(ctx context.Context, was previous) error {
	if err := checkBridgedTraffic(bridgeSysctl); err != nil {
		return err
	}
	if err := f.write(ctx, was); err != nil || was.subnet.Empty() {
		return err
	}
	if err := cleanOther(ctx, f.config.EnableNFTables); err != nil {
		klog.Errorf("rules of the other tool may be left: %v", err) // they do what the new ones do
	}
	return nil
}

// repair writes the rules again if some are gone.
func (f *firewall) repair(ctx context.Context) error {
	missing, err := repair.Missing(f.required()...)
	if len(missing) == 0 {
		return err
	}
	klog.Warningf("putting the rules in %s back", missing[0])
	return f.write(ctx, previous{network: f.config.Network, subnet: f.own.Subnet})
}

func (f *firewall) required() []repair.Rule {
	if f.config.EnableNFTables {
		return []repair.Rule{{Table: flannelTable, Chain: masqueradeChain}, {Table: flannelTable, Chain: loopbackChain}}
	}
	return []repair.Rule{
		{Table: "nat", Chain: "POSTROUTING", Mentions: iptablesMasquerade}, {Table: "nat", Chain: iptablesMasquerade},
		{Table: "filter", Chain: "FORWARD", Mentions: iptablesForward}, {Table: "filter", Chain: iptablesForward},
	}
}

func (f *firewall) write(ctx context.Context, was previous) error {
	if f.config.EnableNFTables {
		return raiseTables(ctx, f.config.Network)
	}
	if f.stopUpstream != nil {
		f.stopUpstream()
	}
	ctx, f.stopUpstream = context.WithCancel(ctx)
	var manager iptables.IPTablesManager
	if err := manager.Init(ctx); err != nil {
		return fmt.Errorf("firewall: %w", err)
	}
	var none ip.IP6Net
	err := manager.SetupAndEnsureMasqRules(ctx, f.config.Network, was.subnet, was.network,
		none, none, none, f.own, resyncSeconds, false)
	if err != nil {
		return fmt.Errorf("masquerade rules: %w", err)
	}
	manager.SetupAndEnsureForwardRules(ctx, f.config.Network, none, resyncSeconds)
	return nil
}

const bridgeSysctl = "/proc/sys/net/bridge/bridge-nf-call-iptables"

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
