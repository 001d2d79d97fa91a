package firewall

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
)

// DescribeRule returns the protocols, ports and addresses that r matches, and whether it drops or rejects. The words
// are enough to find the rule in the output of nft list ruleset.
func DescribeRule(c *nftables.Conn, r *nftables.Rule) (words []string, drops bool) {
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
