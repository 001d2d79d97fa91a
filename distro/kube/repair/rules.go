package repair

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/kube/netdump"
)

// Rule describes a rule in the family ip or ip6 of nftables. The tables of iptables are in these families, too.
type Rule struct {
	Table    string
	Chain    string // "" for any
	Mentions string // a part of its comment, or of the chain that it jumps to; "" for any rule
}

// String says where the rule should be.
func (r Rule) String() string {
	text := "table " + r.Table
	if r.Chain != "" {
		text += ", chain " + r.Chain
	}
	if r.Mentions != "" {
		text += ", for " + r.Mentions
	}
	return text
}

// Missing returns those of rules that the kernel lacks in the family af, which is AF_INET or AF_INET6. It starts no program.
func Missing(af int, rules ...Rule) (missing []Rule, err error) {
	for _, r := range rules {
		found, err := dumpRules(af, r.Table, r.Chain)
		if err != nil {
			return nil, fmt.Errorf("read the nftables rules in %s: %w", r, err)
		}
		if !slices.ContainsFunc(found, func(rule []byte) bool { return bytes.Contains(rule, []byte(r.Mentions)) }) {
			missing = append(missing, r)
		}
	}
	return missing, nil
}

// MissingInAny calls [Missing] for each address family, until one lacks rules or fails. It returns that result.
func MissingInAny(families []int, rules ...Rule) ([]Rule, error) {
	for _, af := range families {
		if missing, err := Missing(af, rules...); len(missing) > 0 || err != nil {
			return missing, err
		}
	}
	return nil, nil
}

// dumpRules returns a netlink message for each rule. A table or chain that does not exist has none.
func dumpRules(af int, table, chain string) ([][]byte, error) {
	return netdump.Retry(func() ([][]byte, error) {
		request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_GETRULE, unix.NLM_F_DUMP)
		request.AddData(&nl.Nfgenmsg{NfgenFamily: uint8(af), Version: nl.NFNETLINK_V0})
		request.AddData(nl.NewRtAttr(unix.NFTA_RULE_TABLE, nl.ZeroTerminated(table)))
		if chain != "" {
			request.AddData(nl.NewRtAttr(unix.NFTA_RULE_CHAIN, nl.ZeroTerminated(chain)))
		}
		return request.Execute(unix.NETLINK_NETFILTER, 0)
	})
}
