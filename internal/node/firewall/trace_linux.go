package firewall

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/node/kernel"
	"github.com/slipway/slipway/internal/node/machine"
)

// fate is what can happen to a packet in a chain. The packet is certainly dropped if neither field is set.
type fate struct {
	accepted, returned bool
	droppedBy          string // the first rule that may drop it
}

// trace follows p through a chain without sending it. A rule whose match is unknown counts as both matching and not
// matching. So does a chain that cannot be read.
func (r *ruleset) trace(chain *nftables.Chain, p *packet) (f fate) {
	if chain == nil {
		return fate{accepted: true}
	}
	rules, err := r.rulesOf(chain)
	if err != nil {
		return fate{accepted: true}
	}
	for _, rule := range rules {
		verdict, certain := r.evaluate(rule, p)
		goesOn := !certain
		switch verdict.Kind {
		case expr.VerdictContinue, expr.VerdictBreak:
			goesOn = true
		case expr.VerdictDrop:
			if certain {
				words, _ := DescribeRule(r.conn, rule)
				f.droppedBy = fmt.Sprintf("%q in chain %s (handle %d)", strings.Join(words, " "), chain.Name, rule.Handle)
			}
		case expr.VerdictReturn:
			f.returned = true
		case expr.VerdictJump, expr.VerdictGoto:
			inner := r.trace(r.sibling(chain, verdict.Chain), p)
			f.accepted = inner.accepted
			if certain {
				f.droppedBy = inner.droppedBy
			}
			f.returned = f.returned || inner.returned && verdict.Kind == expr.VerdictGoto
			goesOn = goesOn || inner.returned && verdict.Kind == expr.VerdictJump
		default: // accepted, or handed to a program
			f.accepted = true
		}
		if f.accepted || !goesOn {
			return f
		}
	}
	f.returned = true
	return f
}

// drops reports whether a base chain certainly drops p, and by which rule. The rule is "" for the chain's policy.
func (r *ruleset) drops(chain *nftables.Chain, p *packet) (rule string, dropped bool) {
	switch f := r.trace(chain, p); {
	case f.accepted:
		return "", false
	case f.returned:
		return "", chain.Policy != nil && *chain.Policy == nftables.ChainPolicyDrop
	default:
		return f.droppedBy, true
	}
}

// evaluate returns the verdict of rule for p: VerdictContinue if the rule does not match or has no verdict. certain is
// false if the rule tests something that p does not say.
func (r *ruleset) evaluate(rule *nftables.Rule, p *packet) (verdict expr.Verdict, certain bool) {
	var value []byte // what was loaded last; nil if that is unknown
	loads := 0       // since the last test; a test of several is a concatenation, which is not understood
	certain = true
	for _, e := range rule.Exprs {
		matches, known := true, true
		switch e := e.(type) {
		case *expr.Meta, *expr.Payload, *expr.Ct, *expr.Fib, *expr.Exthdr, *expr.Numgen, *expr.Hash, *expr.Immediate:
			if value, loads = p.load(e), loads+1; loads > 1 {
				value = nil
			}
			continue
		case *expr.Bitwise:
			value = mask(value, e)
			continue
		case *expr.Counter, *expr.Log:
		case *expr.Cmp:
			matches, known = compare(value, e.Op, e.Data), len(value) >= len(e.Data) && value != nil
		case *expr.Range:
			inside := compare(value, expr.CmpOpGte, e.FromData) && compare(value, expr.CmpOpLte, e.ToData)
			matches, known = inside == (e.Op == expr.CmpOpEq), value != nil
		case *expr.Lookup:
			elements, err := r.elementsOf(rule.Table, e.SetName)
			found := findElement(elements, value)
			matches, known = (found != nil) != e.Invert, value != nil && err == nil
			if isVerdictMap := e.IsDestRegSet && e.DestRegister == unix.NFT_REG_VERDICT; isVerdictMap && !known {
				return expr.Verdict{Kind: expr.VerdictAccept}, false
			} else if isVerdictMap && matches {
				return decodeVerdict(found.Val), certain
			}
		case *expr.Match:
			matches, known = p.matchExtension(e)
		case *expr.Verdict:
			return *e, certain
		case *expr.Reject:
			return expr.Verdict{Kind: expr.VerdictDrop}, certain
		case *expr.Queue:
			return expr.Verdict{Kind: expr.VerdictQueue}, certain
		case *expr.Target:
			if kind, ends := map[string]expr.VerdictKind{"REJECT": expr.VerdictDrop, "NFQUEUE": expr.VerdictQueue}[e.Name]; ends {
				return expr.Verdict{Kind: kind}, certain
			}
		default: // such as a rate limit
			known = false
		}
		if known && !matches {
			break
		}
		value, loads, certain = nil, 0, certain && known
	}
	return expr.Verdict{Kind: expr.VerdictContinue}, true
}

func mask(value []byte, b *expr.Bitwise) []byte {
	if len(value) < len(b.Mask) || len(b.Xor) != len(b.Mask) || len(b.Mask) == 0 {
		return nil
	}
	out := make([]byte, len(b.Mask))
	for i := range out {
		out[i] = value[i]&b.Mask[i] ^ b.Xor[i]
	}
	return out
}

// compare compares the beginning of value with data, as the kernel does.
func compare(value []byte, op expr.CmpOp, data []byte) bool {
	order := bytes.Compare(value[:min(len(value), len(data))], data)
	return map[expr.CmpOp]bool{
		expr.CmpOpEq: order == 0, expr.CmpOpNeq: order != 0,
		expr.CmpOpLt: order < 0, expr.CmpOpLte: order <= 0, expr.CmpOpGt: order > 0, expr.CmpOpGte: order >= 0,
	}[op]
}

// findElement returns the element of a set that holds value, or nil. A set of intervals has one element for the start
// of each, and one for the first value after it.
func findElement(elements []nftables.SetElement, value []byte) (found *nftables.SetElement) {
	intervals := slices.ContainsFunc(elements, func(e nftables.SetElement) bool { return e.IntervalEnd })
	for i, e := range elements {
		if !compare(value, expr.CmpOpEq, e.Key) && (!intervals || compare(value, expr.CmpOpLt, e.Key)) {
			continue
		}
		if found == nil || bytes.Compare(e.Key, found.Key) > 0 || bytes.Equal(e.Key, found.Key) && !e.IntervalEnd {
			found = &elements[i]
		}
	}
	if found != nil && found.IntervalEnd {
		return nil
	}
	return found
}

// decodeVerdict decodes the value of a verdict map: the netlink attributes of a code and, for a jump, of a chain.
func decodeVerdict(value []byte) expr.Verdict {
	const header, code = 4, 4 // bytes
	if len(value) < header+code {
		return expr.Verdict{Kind: expr.VerdictAccept}
	}
	chain := value[min(len(value), header+code+header):]
	return expr.Verdict{Kind: expr.VerdictKind(int32(binary.BigEndian.Uint32(value[header:]))), Chain: unix.ByteSliceToString(chain)}
}

// packet holds the fields of a connection's first packet that rules can match.
type packet struct {
	from, to netip.Addr
	protocol byte
	port     uint16
	in, out  *net.Interface // nil if unknown
}

// Offsets and flags in the headers of TCP and of IP.
const (
	tcpFlagsOffset = 13
	tcpSYN         = 0x02
	ephemeralPort  = 40000
)

// load returns the value that an expression of nftables reads from p, or nil if that is unknown.
func (p *packet) load(e expr.Any) []byte {
	switch e := e.(type) {
	case *expr.Payload:
		return p.loadHeader(e)
	case *expr.Ct:
		return map[expr.CtKey][]byte{
			expr.CtKeySTATE:  binary.NativeEndian.AppendUint32(nil, expr.CtStateBitNEW),
			expr.CtKeySTATUS: make([]byte, 4),
		}[e.Key]
	case *expr.Meta:
		switch e.Key {
		case expr.MetaKeyL4PROTO:
			return []byte{p.protocol}
		case expr.MetaKeyNFPROTO:
			return []byte{byte(p.family())}
		case expr.MetaKeyIIFNAME, expr.MetaKeyIIF:
			return loadInterface(p.in, e.Key == expr.MetaKeyIIF)
		case expr.MetaKeyOIFNAME, expr.MetaKeyOIF:
			return loadInterface(p.out, e.Key == expr.MetaKeyOIF)
		}
	}
	return nil
}

func (p *packet) family() nftables.TableFamily {
	if p.to.Is4() {
		return nftables.TableFamilyIPv4
	}
	return nftables.TableFamilyIPv6
}

func loadInterface(link *net.Interface, index bool) []byte {
	switch {
	case link == nil:
		return nil
	case index:
		return binary.NativeEndian.AppendUint32(nil, uint32(link.Index))
	}
	return append([]byte(link.Name), make([]byte, unix.IFNAMSIZ-len(link.Name))...)
}

// loadHeader knows the protocol, the addresses, the ports and the flags of TCP.
func (p *packet) loadHeader(e *expr.Payload) []byte {
	fields := map[uint32][]byte{} // by offset
	switch addresses := append(p.from.AsSlice(), p.to.AsSlice()...); {
	case e.Base == expr.PayloadBaseNetworkHeader && p.to.Is4():
		fields[9], fields[12] = []byte{p.protocol}, addresses
	case e.Base == expr.PayloadBaseNetworkHeader:
		fields[6], fields[8] = []byte{p.protocol}, addresses
	case e.Base == expr.PayloadBaseTransportHeader && p.port != 0:
		fields[0] = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(nil, ephemeralPort), p.port)
		fields[tcpFlagsOffset] = []byte{tcpSYN}
	}
	for offset, value := range fields {
		if e.Offset >= offset && e.Offset+e.Len <= offset+uint32(len(value)) {
			return value[e.Offset-offset:][:e.Len]
		}
	}
	return nil
}

// matchExtension evaluates the most common matches of iptables. known is false for all others.
func (p *packet) matchExtension(e *expr.Match) (matches, known bool) {
	inRange := func(port uint16, r [2]uint16) bool { return r[0] <= port && port <= r[1] }
	const stateOnly, stateAlias, stateNew = 1, 1 << 13, 1 << 3 // linux/netfilter/xt_conntrack.h
	switch info := e.Info.(type) {
	case *xt.Comment:
		return true, true
	case *xt.Tcp:
		return inRange(p.port, info.DstPorts) && inRange(ephemeralPort, info.SrcPorts) && tcpSYN&info.FlagsMask == info.FlagsCmp,
			info.InvFlags == 0 && info.Option == 0
	case *xt.Udp:
		return inRange(p.port, info.DstPorts) && inRange(ephemeralPort, info.SrcPorts), info.InvFlags == 0
	case *xt.ConntrackMtinfo3:
		return info.StateMask&stateNew != 0, info.MatchFlags&^stateAlias == stateOnly && info.InvertFlags == 0
	case *xt.AddrTypeV1: // the destination is local, or it is unicast
		return false, info.Flags == 0 && info.Source == 0 && info.Dest&(1<<unix.RTN_LOCAL|1<<unix.RTN_UNICAST) == 0
	case *xt.Unknown:
		if e.Name == "multiport" && e.Rev == 1 {
			return p.matchMultiport(*info)
		}
	}
	return false, false
}

// matchMultiport evaluates a struct xt_multiport_v1 of linux/netfilter/xt_multiport.h.
func (p *packet) matchMultiport(data []byte) (matches, known bool) {
	const destinationPorts = 1
	var info struct {
		Which, Count uint8
		Ports        [15]uint16
		StartsRange  [15]bool
		Invert       bool
	}
	if _, err := binary.Decode(data, binary.NativeEndian, &info); err != nil || info.Which != destinationPorts {
		return false, false
	}
	for i, port := range info.Ports[:min(int(info.Count), len(info.Ports))] {
		isInRange := i > 0 && info.StartsRange[i-1] && info.Ports[i-1] <= p.port && p.port <= port
		matches = matches || port == p.port || isInRange
	}
	return matches != info.Invert, true
}

// ruleset reads the kernel's nftables, which also hold the rules of today's iptables. It reads each part once.
type ruleset struct {
	conn     *nftables.Conn
	chains   []*nftables.Chain
	rules    map[*nftables.Chain][]*nftables.Rule
	elements map[string][]nftables.SetElement // by family, table and name of the set
}

func readRuleset(m machine.Machine) (*ruleset, error) {
	return readChains(m, nftables.TableFamilyUnspecified)
}

// readChains lists the chains of a family of tables. There are none while the kernel has not loaded nftables.
func readChains(m machine.Machine, family nftables.TableFamily) (*ruleset, error) {
	r := &ruleset{rules: map[*nftables.Chain][]*nftables.Rule{}, elements: map[string][]nftables.SetElement{}}
	k, err := kernel.Current(m)
	if err != nil || k.Modular && !k.Has("nf_tables") {
		return r, err
	}
	if r.conn, err = nftables.New(); err == nil {
		r.chains, err = r.conn.ListChainsOfTableFamily(family)
	}
	if err != nil {
		return nil, fmt.Errorf("list the chains of nftables: %w", err)
	}
	return r, nil
}

func (r *ruleset) rulesOf(chain *nftables.Chain) (_ []*nftables.Rule, err error) {
	if _, read := r.rules[chain]; !read {
		if r.rules[chain], err = r.conn.GetRules(chain.Table, chain); err != nil {
			delete(r.rules, chain)
			return nil, fmt.Errorf("read the nftables chain %s: %w", chainName(chain), err)
		}
	}
	return r.rules[chain], nil
}

func (r *ruleset) elementsOf(t *nftables.Table, set string) (_ []nftables.SetElement, err error) {
	key := fmt.Sprint(t.Family, " ", t.Name, " ", set)
	if _, read := r.elements[key]; !read {
		if r.elements[key], err = r.conn.GetSetElements(&nftables.Set{Table: t, Name: set}); err != nil {
			delete(r.elements, key)
		}
	}
	return r.elements[key], err
}

// sibling returns the chain of that name in the table of c, or nil.
func (r *ruleset) sibling(c *nftables.Chain, name string) *nftables.Chain {
	for _, other := range r.chains {
		if other.Name == name && other.Table.Name == c.Table.Name && other.Table.Family == c.Table.Family {
			return other
		}
	}
	return nil
}

// chainName returns family, table and chain, as the nft program takes them.
func chainName(c *nftables.Chain) string {
	family := map[nftables.TableFamily]string{
		nftables.TableFamilyIPv4: "ip", nftables.TableFamilyIPv6: "ip6", nftables.TableFamilyINet: "inet",
	}[c.Table.Family]
	return family + " " + c.Table.Name + " " + c.Name
}
