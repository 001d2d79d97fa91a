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
)

// resyncSeconds is how often iptables rules that others removed are put back.
const resyncSeconds = 5

// previous is what the rules on this machine were made for, if an earlier run left any.
type previous struct {
	network, subnet ip.IP4Net
	unchecked       bool // the earlier run was an older flannel, which accepted every lease
}

// raiseFirewall masquerades what pods send out of the cluster and lets their traffic be forwarded, with the tool that the configuration chooses.
// Rules stay when this process ends: pods go on. Where an earlier run left none, there is no other tool to clean up after.
func raiseFirewall(ctx context.Context, config *subnet.Config, was previous, own *lease.Lease) error {
	if err := checkBridgedTraffic(bridgeSysctl); err != nil {
		return err
	}
	if err := raiseRules(ctx, config, was, own); err != nil || was.subnet.Empty() {
		return err
	}
	if err := cleanOther(ctx, config.EnableNFTables); err != nil {
		klog.Errorf("rules of the other tool may be left: %v", err) // they do what the new ones do
	}
	return nil
}

func raiseRules(ctx context.Context, config *subnet.Config, was previous, own *lease.Lease) error {
	if config.EnableNFTables {
		return raiseTables(ctx, config.Network)
	}
	var manager iptables.IPTablesManager
	if err := manager.Init(ctx); err != nil {
		return fmt.Errorf("firewall: %w", err)
	}
	var none ip.IP6Net
	err := manager.SetupAndEnsureMasqRules(ctx, config.Network, was.subnet, was.network,
		none, none, none, own, resyncSeconds, false)
	if err != nil {
		return fmt.Errorf("masquerade rules: %w", err)
	}
	manager.SetupAndEnsureForwardRules(ctx, config.Network, none, resyncSeconds)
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
