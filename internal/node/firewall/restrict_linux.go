package firewall

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"github.com/mdlayher/netlink"
	"go4.org/netipx"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/kube/netdump"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// describeTable returns one line for each flow that f restricts, and one for the ranges of pods and Services.
func describeTable(f node.Firewall) (out []string) {
	if f.Waits {
		return []string{"closes nothing until all machines have it"}
	}
	for _, flow := range restrictedFlows(f) {
		to := strings.Join(formatPrefixes(f.Groups[flow.To]), " ")
		if flow.AnyAddress {
			to = "any address"
		}
		out = append(out, fmt.Sprintf("%s: %s to %s only from %s", flow.Name,
			strings.TrimSpace(flow.Protocol+" "+strings.Join(formatPorts(flow.Ports, "-"), ",")),
			to, strings.Join(formatPrefixes(sourcesOf(f, flow)), " ")))
	}
	if closed := slices.Concat(f.Groups[node.PrivatePods], f.Groups[node.Services]); len(closed) > 0 {
		out = append(out, fmt.Sprintf("pods and Services: %s only from nodes and pods", strings.Join(formatPrefixes(closed), " ")))
	}
	return out
}

func restrictedFlows(f node.Firewall) []node.Flow {
	return slices.DeleteFunc(slices.Clone(f.Flows), func(flow node.Flow) bool { return !flow.Restricted })
}

func sourcesOf(f node.Firewall, flow node.Flow) (out []netip.Prefix) {
	for _, g := range flow.From {
		out = append(out, f.Groups[g]...)
	}
	return out
}

// compareTable returns what the kernel has, if that is wanted or saved, and what is wanted.
func compareTable(m machine.Machine, saved, wanted node.Firewall) (u update, err error) {
	u.want = describeTable(wanted)
	for _, f := range []node.Firewall{wanted, withoutPodLinks(wanted), saved, withoutPodLinks(saved)} {
		if loaded, err := newTable(f).isLoaded(m); loaded || err != nil {
			u.have = describeTable(f)
			return u, err
		}
	}
	return u, nil
}

// withRoutes returns f without PodLinks while the machine has a direct route to the pods of another node. That node
// has one, too, and sends on any interface. This lasts until both have followed a change of the backend to VXLAN.
func withRoutes(f node.Firewall) (node.Firewall, error) {
	if len(f.PodLinks) == 0 {
		return f, nil
	}
	routes, err := netdump.Routes(unix.AF_UNSPEC)
	nodes := setOf(f.Groups[node.Nodes])
	for _, r := range routes {
		gateway, _ := netipx.FromStdIP(r.Gw)
		if !nodes.Contains(gateway) || r.Dst == nil {
			continue
		}
		if to, _ := netipx.FromStdIP(r.Dst.IP); contains(f.Groups[node.Pods], to) {
			return withoutPodLinks(f), nil
		}
	}
	return f, err
}

func withoutPodLinks(f node.Firewall) node.Firewall {
	f.PodLinks = nil
	return f
}

// transactionBytes is enough for the table of a cluster of 5,000 machines, of which no two are neighbors.
const transactionBytes = 8 << 20

// loadTable replaces [node.RestrictTable] in one transaction, unless it is as wanted. It deletes the table if f
// restricts nothing. It needs no program of the machine's.
func loadTable(m machine.Machine, f node.Firewall) (*table, error) {
	f, err := withRoutes(f)
	if err != nil {
		return nil, fmt.Errorf("list the routes: %w", err)
	}
	t := newTable(f)
	if err := t.load(m); err != nil {
		return nil, fmt.Errorf("load the nftables table %s: %w; a cluster with firewall { restrict = false } does without it", t.Name, err)
	}
	return t, nil
}

func (t *table) load(m machine.Machine) error {
	if loaded, err := t.isLoaded(m); loaded || err != nil {
		return err
	}
	c, err := nftables.New(nftables.WithSockOptions(func(c *netlink.Conn) error {
		if err := c.SetWriteBuffer(transactionBytes); err != nil {
			return err
		}
		return c.SetReadBuffer(transactionBytes)
	}))
	if err != nil {
		return err
	}
	c.DelTable(c.AddTable(t.Table)) // only a table that exists can be deleted
	if len(t.rules) > 0 {
		if err := t.add(c); err != nil {
			return err
		}
	}
	return c.Flush()
}

// table is the wanted content of [node.RestrictTable].
type table struct {
	*nftables.Table
	comment []byte // every rule has it; it holds a digest of the whole table
	chains  []*nftables.Chain
	sets    map[*nftables.Set][]nftables.SetElement
	rules   []*nftables.Rule
}

func newTable(f node.Firewall) *table {
	digest := sha256.Sum256(fmt.Append(nil, restrictedFlows(f), f.Groups, addressesOf(f), f.DirectRoutes, f.PodLinks, f.Waits))
	t := &table{
		Table:   &nftables.Table{Family: nftables.TableFamilyINet, Name: string(node.RestrictTable)},
		comment: userdata.AppendString(nil, userdata.TypeComment, fmt.Sprintf("%x", digest[:4])),
		sets:    map[*nftables.Set][]nftables.SetElement{},
	}
	if len(restrictedFlows(f)) == 0 {
		return t
	}
	t.sendFromDeclaredAddress(f)
	if f.Waits {
		return t
	}
	// Pods need the forward hook: what they send to another node leaves with the address of their own.
	routed := t.baseChain(string(forward), nftables.ChainHookForward, beforeFilter)
	in := t.baseChain(string(input), nftables.ChainHookInput, afterIPVS)
	for _, flow := range restrictedFlows(f) {
		t.restrict(in, routed, f, flow)
	}
	t.closeRanges(f)
	t.dropForgedPods(routed, f) // they would leave with the address of this node
	return t
}

// The priorities of the base chains.
const (
	beforeDNAT       = -110
	beforeFilter     = -10
	beforeMasquerade = 90
	afterIPVS        = 200 // IPVS makes the addresses of Services local, and a Service may have any port
)

// baseChain adds a chain on hook that accepts replies and loopback.
func (t *table) baseChain(name string, hook *nftables.ChainHook, priority nftables.ChainPriority) *nftables.Chain {
	const reply, loopback = 1, 1
	c, accept := t.chain(name), &expr.Verdict{Kind: expr.VerdictAccept}
	c.Type, c.Hooknum, c.Priority = nftables.ChainTypeFilter, hook, &priority
	t.rule(c, &expr.Ct{Key: expr.CtKeyDIRECTION, Register: 1}, equals(reply), accept)
	t.rule(c, &expr.Meta{Key: expr.MetaKeyIIF, Register: 1}, equals(binaryutil.NativeEndian.PutUint32(loopback)...), accept)
	return c
}

// restrict adds a chain that drops all but the flow's sources, and the rules in both base chains that jump to it.
func (t *table) restrict(in, routed *nftables.Chain, f node.Firewall, flow node.Flow) {
	own := t.chain(strings.ToLower(flow.Name) + "-" + flow.Protocol)
	jump := func(from *nftables.Chain, addresses []expr.Any) {
		for _, port := range matchPorts(flow) {
			t.rule(from, slices.Concat(addresses, port, []expr.Any{&expr.Verdict{Kind: expr.VerdictJump, Chain: own.Name}})...)
		}
	}
	if slices.Contains(flow.From, node.Pods) {
		t.keepConnections(own)
		t.dropForgedPods(own, f)
	}
	// A server may listen on every address of its machine: a second one, a link-local one, or the endpoint's.
	switch isServer := flow.AnyAddress || contains(f.Groups[flow.To], f.Address); {
	case isServer && flow.Protocol == "vrrp": // Slipway's keepalived uses no multicast, and one of the owner's may
		jump(in, []expr.Any{&expr.Meta{Key: expr.MetaKeyPKTTYPE, Register: 1}, differs(unix.PACKET_MULTICAST)})
	case isServer:
		jump(in, nil)
	}
	for _, address := range addressesOf(f) {
		name, is4 := own.Name+suffixOf(f, address), address.Is4()
		t.rule(own, append(t.lookup(name+"-from", is4, source, sourcesOf(f, flow), false), &expr.Verdict{Kind: expr.VerdictAccept})...)
		if flow.AnyAddress { // a node has addresses in the range of pods, too
			jump(routed, t.lookup("pods-"+name, is4, destination, f.Groups[node.Pods], true))
			continue
		}
		servers := t.lookup(name+"-to", is4, destination, f.Groups[flow.To], false)
		jump(in, servers)
		jump(routed, servers)
	}
	t.rule(own, countAndDrop()...)
}

// matchPorts returns the expressions that match the protocol of flow, once for each range of its ports.
func matchPorts(flow node.Flow) (matches [][]expr.Any) {
	protocol := []expr.Any{&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, equals(protocolNumber(flow.Protocol))}
	if len(flow.Ports) == 0 {
		return [][]expr.Any{protocol}
	}
	for _, ports := range flow.Ports {
		matches = append(matches, slices.Concat(protocol, []expr.Any{
			&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2},
			&expr.Range{Op: expr.CmpOpEq, Register: 1, FromData: binaryutil.BigEndian.PutUint16(uint16(ports[0])),
				ToData: binaryutil.BigEndian.PutUint16(uint16(ports[1]))},
		}))
	}
	return matches
}

// keepConnections lets TCP connections go on that are older than the table. A member may have opened them from
// another address than its declared one, and no translation changes that any more.
func (t *table) keepConnections(c *nftables.Chain) {
	t.rule(c, slices.Concat(
		[]expr.Any{&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, equals(unix.IPPROTO_TCP)},
		hasBit(&expr.Ct{Key: expr.CtKeySTATE, Register: 1}, expr.CtStateBitESTABLISHED),
		[]expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}},
	)...)
}

// dropForgedPods drops what has the address of a pod, and has not arrived from the pod network.
func (t *table) dropForgedPods(c *nftables.Chain, f node.Firewall) {
	if len(f.PodLinks) == 0 {
		return
	}
	for _, address := range addressesOf(f) {
		fromPods := t.lookup(c.Name+"-pods"+suffixOf(f, address), address.Is4(), source, f.Groups[node.Pods], false)
		t.rule(c, slices.Concat(fromPods, arrivesElsewhere(f.PodLinks), countAndDrop())...)
	}
}

// arrivesElsewhere returns the expressions that match a packet which has arrived on none of links.
func arrivesElsewhere(links []string) []expr.Any {
	var match []expr.Any
	for _, link := range links {
		name := make([]byte, unix.IFNAMSIZ)
		copy(name, link)
		match = append(match, &expr.Meta{Key: expr.MetaKeyIIFNAME, Register: 1}, differs(name...))
	}
	return match
}

func countAndDrop() []expr.Any {
	return []expr.Any{&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop}}
}

// The two addresses in an IP header, in their order.
const (
	source = iota
	destination
)

// lookup adds a set with the prefixes of one family, and returns the expressions that match an address against it.
func (t *table) lookup(name string, is4 bool, address uint32, prefixes []netip.Prefix, invert bool) []expr.Any {
	offset, set := uint32(8), t.addressSet(name, is4, prefixes)
	if is4 {
		offset = 12
	}
	size := set.KeyType.Bytes
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: 1}, equals(familyNumber(is4)),
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset + address*size, Len: size},
		&expr.Lookup{SourceRegister: 1, SetName: set.Name, SetID: set.ID, Invert: invert},
	}
}

func familyNumber(is4 bool) byte {
	if is4 {
		return unix.NFPROTO_IPV4
	}
	return unix.NFPROTO_IPV6
}

// addressSet adds a set with the prefixes of one family.
func (t *table) addressSet(name string, is4 bool, prefixes []netip.Prefix) *nftables.Set {
	key := nftables.TypeIP6Addr
	if is4 {
		key = nftables.TypeIPAddr
	}
	set := &nftables.Set{Table: t.Table, ID: uint32(len(t.sets) + 1), Name: name, KeyType: key, Interval: true}
	t.sets[set] = nil
	for _, r := range setOf(prefixes).Ranges() {
		if r.From().Is4() == is4 {
			t.sets[set] = append(t.sets[set], nftables.SetElement{Key: r.From().AsSlice()},
				nftables.SetElement{Key: r.To().Next().AsSlice(), IntervalEnd: true})
		}
	}
	return set
}

func equals(data ...byte) expr.Any { return &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: data} }

func differs(data ...byte) expr.Any { return &expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: data} }

func (t *table) chain(name string) *nftables.Chain {
	t.chains = append(t.chains, &nftables.Chain{Table: t.Table, Name: name})
	return t.chains[len(t.chains)-1]
}

func (t *table) rule(c *nftables.Chain, exprs ...expr.Any) {
	t.rules = append(t.rules, &nftables.Rule{Table: t.Table, Chain: c, Exprs: exprs, UserData: t.comment})
}

// elementsPerMessage keeps a message below the 64 KiB that a netlink attribute can hold.
const elementsPerMessage = 1000

// add queues the creation of the table on c.
func (t *table) add(c *nftables.Conn) error {
	c.AddTable(t.Table)
	for _, chain := range t.chains {
		c.AddChain(chain)
	}
	for set, elements := range t.sets {
		if err := c.AddSet(set, nil); err != nil {
			return err
		}
		for part := range slices.Chunk(elements, elementsPerMessage) {
			if err := c.SetAddElements(set, part); err != nil {
				return err
			}
		}
	}
	for _, r := range t.rules {
		c.AddRule(r)
	}
	return nil
}

// isLoaded reports whether the kernel has all rules of t in its table, and no others.
func (t *table) isLoaded(m machine.Machine) (bool, error) {
	rules, err := readChains(m, t.Family)
	if err != nil {
		return false, err
	}
	found := 0
	for _, chain := range rules.chains {
		if chain.Table.Name != t.Name {
			continue
		}
		list, err := rules.rulesOf(chain)
		if err != nil || slices.ContainsFunc(list, func(r *nftables.Rule) bool { return !bytes.Equal(r.UserData, t.comment) }) {
			return false, err
		}
		found += len(list)
	}
	return found == len(t.rules), nil
}

// closeRanges drops packets to the ranges of pods and Services, unless they come from a node or a pod.
// It judges a packet before its destination is translated. So NodePorts, host ports and LoadBalancer addresses stay open.
func (t *table) closeRanges(f node.Firewall) {
	const (
		translated                  = 1 << 5 // IPS_DST_NAT
		solicitation, advertisement = 135, 136
	)
	arriving, own := t.baseChain("prerouting", nftables.ChainHookPrerouting, beforeDNAT), t.chain("pods-and-services")
	accept, jump := &expr.Verdict{Kind: expr.VerdictAccept}, &expr.Verdict{Kind: expr.VerdictJump, Chain: own.Name}
	members := slices.Concat(f.Groups[node.Nodes], f.Groups[node.Pods])
	t.keepConnections(own)
	if len(f.PodLinks) > 0 { // nodes use the tunnel, too, so any source would be forged
		t.rule(own, slices.Concat(arrivesElsewhere(f.PodLinks), countAndDrop())...)
	}
	for _, address := range addressesOf(f) {
		is4, suffix := address.Is4(), suffixOf(f, address)
		t.rule(arriving, append(t.lookup("services"+suffix, is4, destination, f.Groups[node.Services], false), jump)...)
		toPods := t.lookup("pods"+suffix, is4, destination, f.Groups[node.PrivatePods], false)
		// Some pod networks pass a packet through this hook again, after its translation.
		t.rule(arriving, slices.Concat(toPods, hasBit(&expr.Ct{Key: expr.CtKeySTATUS, Register: 1}, translated), []expr.Any{accept})...)
		t.rule(arriving, slices.Concat(toPods, []expr.Any{jump})...)
		t.rule(own, append(t.lookup("members"+suffix, is4, source, members, false), accept)...)
	}
	// Pods look for their neighbors from link-local addresses. No node forwards such a packet.
	t.rule(own, append(t.lookup("link-local", false, source, []netip.Prefix{netip.MustParsePrefix("fe80::/10")}, false),
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, equals(unix.IPPROTO_ICMPV6),
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Len: 1},
		&expr.Range{Op: expr.CmpOpEq, Register: 1, FromData: []byte{solicitation}, ToData: []byte{advertisement}},
		accept)...)
	t.rule(own, countAndDrop()...)
}

// hasBit returns the expressions that match if bit is set in the number that load reads.
func hasBit(load expr.Any, bit uint32) []expr.Any {
	mask, zero := binaryutil.NativeEndian.PutUint32(bit), make([]byte, 4)
	return []expr.Any{load, &expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 4, Mask: mask, Xor: zero}, equals(mask...)}
}

// addressesOf returns the machine's declared address in each IP family of the cluster.
func addressesOf(f node.Firewall) []netip.Addr {
	return slices.DeleteFunc([]netip.Addr{f.Address, f.SecondaryAddress}, func(a netip.Addr) bool { return !a.IsValid() })
}

// suffixOf returns the end of the names of the sets for the IP family of address.
func suffixOf(f node.Firewall, address netip.Addr) string {
	if address == f.Address {
		return ""
	}
	return "-secondary"
}
