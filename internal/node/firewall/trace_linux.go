package firewall

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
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
