package vitals

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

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
	for _, chain := range chains {
		if chain.Table.Family == nftables.TableFamilyIPv4 &&
			(chain.Table.Name == "kube-proxy" || chain.Name == "KUBE-SERVICES") {
			found.noProxy = false
		}
		if network.IsClusterTable(chain.Table.Name) || network.IsClusterChain(chain.Name) {
			continue
		}
		where := "nftables table " + chain.Table.Name + ", chain " + chain.Name + ": "
		if chain.Policy != nil && *chain.Policy == nftables.ChainPolicyDrop {
			found.drops = append(found.drops, where+"policy drop")
		}
		rules, err := c.GetRules(chain.Table, chain)
		failed = errors.Join(failed, err)
		for _, r := range rules {
			if words, drops := describeRule(c, r); drops {
				found.drops = append(found.drops, where+strings.Join(words, " "))
			}
		}
	}
	return found, failed
}

// describeRule names a rule's protocols, ports and addresses. That is enough to find it in nft list ruleset.
func describeRule(c *nftables.Conn, r *nftables.Rule) (words []string, drops bool) {
	var loaded expr.Any
	for _, e := range r.Exprs {
		switch e := e.(type) {
		case *expr.Cmp:
			words = append(words, describeValue(loaded, e.Data)...)
		case *expr.Range:
			words = slices.Concat(words, describeValue(loaded, e.FromData), []string{"to"}, describeValue(loaded, e.ToData))
		case *expr.Lookup:
			elements, err := c.GetSetElements(&nftables.Set{Table: r.Table, Name: e.SetName})
			if err != nil || len(elements) > 8 {
				words, elements = append(words, "@"+e.SetName), nil
			}
			for _, element := range elements {
				words = append(words, describeValue(loaded, element.Key)...)
			}
		case *expr.Verdict:
			drops = e.Kind == expr.VerdictDrop
		case *expr.Reject:
			return append(words, "reject"), true
		case *expr.Target:
			return append(words, "reject"), e.Name == "REJECT"
		case *expr.Bitwise: // a mask over what was loaded
		default:
			loaded = e
		}
	}
	return append(words, "drop"), drops
}

func describeValue(loaded expr.Any, value []byte) []string {
	header, _ := loaded.(*expr.Payload)
	meta, _ := loaded.(*expr.Meta)
	inIP := func(offset uint32) bool {
		return header != nil && header.Base == expr.PayloadBaseNetworkHeader && header.Offset == offset
	}
	switch {
	case len(value) == 1 && (inIP(9) || meta != nil && meta.Key == expr.MetaKeyL4PROTO):
		return []string{cmp.Or(map[byte]string{1: "icmp", 6: "tcp", 17: "udp", 112: "vrrp"}[value[0]], fmt.Sprint("protocol ", value[0]))}
	case len(value) == 2 && header != nil && header.Base == expr.PayloadBaseTransportHeader:
		return []string{fmt.Sprint("port ", binary.BigEndian.Uint16(value))}
	case inIP(12) || inIP(16):
		var address [4]byte
		copy(address[:], value)
		return []string{netip.AddrFrom4(address).String()}
	}
	return nil
}
