package firewall

import (
	"encoding/binary"
	"net"
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"
)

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
		matches = matches || port == p.port || i > 0 && info.StartsRange[i-1] && info.Ports[i-1] <= p.port && p.port <= port
	}
	return matches != info.Invert, true
}
