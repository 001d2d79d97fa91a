package vitals

import (
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/slipway/slipway/internal/node/firewall"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/network"
)

// ruleset is what matters of nftables, which also holds the rules of today's iptables.
type ruleset struct {
	drops    []string // by others than the cluster
	rewrites []string // rules of others that translate addresses, or turn connection tracking off
	noProxy  bool     // kube-proxy has no rules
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
			} else if action := rewriteAction(r); action != "" {
				words[len(words)-1] = action
				found.rewrites = append(found.rewrites, where+strings.Join(words, " "))
			}
		}
	}
	return found, failed
}

// rewriteAction returns how r translates addresses or turns connection tracking off, or "" if it does neither.
func rewriteAction(r *nftables.Rule) string {
	for _, e := range r.Exprs {
		switch e := e.(type) {
		case *expr.NAT:
			if e.Type == expr.NATTypeSourceNAT {
				return "snat"
			}
			return "dnat"
		case *expr.Redir:
			return "redirect"
		case *expr.Masq:
			return "masquerade"
		case *expr.Notrack:
			return "notrack"
		case *expr.Target: // of iptables
			if slices.Contains([]string{"SNAT", "DNAT", "REDIRECT", "MASQUERADE", "NOTRACK", "CT"}, e.Name) {
				return e.Name
			}
		}
	}
	return ""
}

// isContainerChain reports whether name is a chain of the cluster, of another pod network or of Docker's isolation.
func isContainerChain(name string) bool {
	return network.IsClusterChain(name) || slices.ContainsFunc([]string{"cali-", "CILIUM_", "DOCKER-ISOLATION"},
		func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// legacyDrops returns the rules and policies of iptables-legacy by which others drop packets. nftables does not show them.
func legacyDrops(ctx context.Context, m machine.Machine) (drops []string, _ error) {
	const save = "iptables-legacy-save"
	if _, err := exec.LookPath(save); err != nil || m.FirstLine("/proc/net/ip_tables_names") == "" {
		return nil, machine.Ignore(exec.ErrNotFound, err)
	}
	text, err := machine.Output(ctx, nil, save)
	for line := range strings.Lines(text) {
		words := strings.Fields(line) // ":FORWARD DROP [0:0]" or "-A FORWARD -j DROP"
		if len(words) > 1 && !isContainerChain(words[1]) && (slices.Contains(words, "DROP") || slices.Contains(words, "REJECT")) {
			drops = append(drops, "iptables-legacy: "+strings.Join(words, " "))
		}
	}
	return drops, err
}
