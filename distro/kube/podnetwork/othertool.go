package podnetwork

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/coreos/go-iptables/iptables"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/klog/v2"
	"sigs.k8s.io/knftables"
)

// Upstream's chains.
const (
	iptablesMasquerade = "FLANNEL-POSTRTG"
	iptablesForward    = "FLANNEL-FWD"
)

// cleanOther removes the rules of the tool that is not used, once those of the other are there. A kernel without any NAT chain stops translating,
// also for open connections.
func (f *firewall) cleanOther(ctx context.Context) error {
	tool, err := iptables.NewWithProtocol(f.family().iptables)
	if err != nil {
		return fmt.Errorf("iptables: %w", err)
	}
	if f.config.EnableNFTables || !f.masquerades() {
		err = removeChain(tool, "nat", "POSTROUTING", "flanneld masq", iptablesMasquerade)
	} else { // upstream writes its rules in the background
		err = wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
			rules, err := tool.List("nat", iptablesMasquerade)
			return len(rules) > 1, err // the first line is the chain
		})
	}
	if err != nil {
		return fmt.Errorf("chain %s: %w", iptablesMasquerade, err)
	}
	if f.config.EnableNFTables {
		return removeChain(tool, "filter", "FORWARD", "flanneld forward", iptablesForward)
	}
	nft, err := knftables.New(f.family().nftables, f.family().table())
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	tx := nft.NewTransaction()
	tx.Add(&knftables.Table{}) // only a table that exists can be deleted
	tx.Delete(&knftables.Table{})
	return nft.Run(ctx, tx)
}

// removeChain removes one of upstream's chains, and the jump to it. Upstream's CleanUp leaves both.
func removeChain(tool *iptables.IPTables, table, from, comment, chain string) error {
	if there, err := tool.ChainExists(table, chain); err != nil || !there {
		return err
	}
	if err := tool.DeleteIfExists(table, from, "-m", "comment", "--comment", comment, "-j", chain); err != nil {
		return err
	}
	return tool.ClearAndDeleteChain(table, chain)
}

// hostPortsUseNFTables chooses the tool for host ports. It changes only with a reboot. The runtime removes a pod's rules with the tool that is
// configured when the pod ends: rules of the other would stay, and lead the port to an address that is gone.
func hostPortsUseNFTables(cniConfDir string, was previous, wanted bool) bool {
	if !was.ran {
		return wanted
	}
	var list struct{ Plugins []portmapPlugin }
	text, err := os.ReadFile(filepath.Join(cniConfDir, delegateName))
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	if err != nil {
		klog.Infof("no earlier tool for host ports is known: %v", err)
	}
	for _, p := range list.Plugins {
		if p.Type == "portmap" {
			return p.Backend == "nftables"
		}
	}
	return wanted
}
