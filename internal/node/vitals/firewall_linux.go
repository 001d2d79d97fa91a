package vitals

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/google/nftables"

	"github.com/slipway/slipway/internal/node/firewall"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/network"
)

// ruleset is what matters of nftables, which also holds the rules of today's iptables.
type ruleset struct {
	drops   []string // by others than the cluster
	noProxy bool     // kube-proxy has no rules
}

func readRuleset(_ context.Context, m machine.Machine) (found ruleset, failed error) {
	c, err := nftables.New()
	if err != nil {
		return found, err
	}
	chains, err := c.ListChains()
	if err != nil {
		return found, err
	}
	found.noProxy = m.FirstLine("/proc/net/ip_tables_names") == "" // the old iptables may have them
	var traced []string                                            // these tables drop much, by design
	traced, found.drops, failed = firewall.TraceApplied(m)
	for _, chain := range chains {
		if chain.Table.Family == nftables.TableFamilyIPv4 &&
			(chain.Table.Name == "kube-proxy" || chain.Name == "KUBE-SERVICES") {
			found.noProxy = false
		}
		if network.IsClusterTable(chain.Table.Name) || network.IsClusterChain(chain.Name) ||
			slices.Contains(traced, chain.Table.Name) {
			continue
		}
		where := "nftables table " + chain.Table.Name + ", chain " + chain.Name + ": "
		if chain.Policy != nil && *chain.Policy == nftables.ChainPolicyDrop {
			found.drops = append(found.drops, where+"policy drop")
		}
		rules, err := c.GetRules(chain.Table, chain)
		failed = errors.Join(failed, err)
		for _, r := range rules {
			if words, drops := firewall.DescribeRule(c, r); drops {
				found.drops = append(found.drops, where+strings.Join(words, " "))
			}
		}
	}
	return found, failed
}
