package flannel

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/coreos/go-iptables/iptables"
	"github.com/flannel-io/flannel/pkg/trafficmngr/nftables"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/klog/v2"
)

// Upstream's chains.
const (
	iptablesMasquerade = "FLANNEL-POSTRTG"
	iptablesForward    = "FLANNEL-FWD"
)

// cleanOther removes the rules of the tool that is not used, once those of the other are there. A kernel without any NAT chain stops translating,
// also for open connections.
func cleanOther(ctx context.Context, useNFTables bool) error {
	tool, err := iptables.New()
	if err != nil {
		return fmt.Errorf("iptables: %w", err)
	}
	if useNFTables {
		return cleanIPTables(tool)
	}
	// Upstream writes its rules in the background.
	err = wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		rules, err := tool.List("nat", iptablesMasquerade)
		return len(rules) > 1, err // the first line is the chain
	})
	if err != nil {
		return fmt.Errorf("wait for the rules of chain %s: %w", iptablesMasquerade, err)
	}
	return new(nftables.NFTablesManager).CleanUp(ctx)
}

// cleanIPTables removes upstream's chains. Its own CleanUp leaves the jumps to them, and so the chains, too.
func cleanIPTables(tool *iptables.IPTables) error {
	for _, c := range []struct{ table, from, comment, chain string }{
		{"nat", "POSTROUTING", "flanneld masq", iptablesMasquerade},
		{"filter", "FORWARD", "flanneld forward", iptablesForward},
	} {
		there, err := tool.ChainExists(c.table, c.chain)
		if err == nil && there {
			err = tool.DeleteIfExists(c.table, c.from, "-m", "comment", "--comment", c.comment, "-j", c.chain)
		}
		if err == nil && there {
			err = tool.ClearAndDeleteChain(c.table, c.chain)
		}
		if err != nil {
			return fmt.Errorf("remove iptables chain %s: %w", c.chain, err)
		}
	}
	return nil
}

// hostPortsUseNFTables chooses the tool for host ports. It changes only with a reboot. The runtime removes a pod's rules with the tool that is
// configured when the pod ends: rules of the other would stay, and lead the port to an address that is gone.
func hostPortsUseNFTables(cniConfDir string, was previous, wanted bool) bool {
	if was.subnet.Empty() {
		return wanted
	}
	var list struct{ Plugins []portmapPlugin }
	text, err := os.ReadFile(filepath.Join(cniConfDir, conflistName))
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
