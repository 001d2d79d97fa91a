package network

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

const (
	smallEcho = 84 // ping's own size
	// A size is too large once so many small packets have overtaken one of it. Time alone proves nothing: the machine
	// may be busy.
	overtaken = 10
	// Nothing can be said once so many small packets got no answer, each within echoTimeout.
	unanswered  = 3
	echoTimeout = 400 * time.Millisecond
)

// icmpVersion holds what differs between ICMP and ICMPv6.
type icmpVersion struct {
	network          string
	headers          int // bytes of IP and ICMP
	request, reply   icmp.Type
	level, mtuOption int // for setsockopt
}

func icmpFor(to netip.Addr) icmpVersion {
	if to.Is4() {
		return icmpVersion{"ip4:icmp", 28, ipv4.ICMPTypeEcho, ipv4.ICMPTypeEchoReply, unix.IPPROTO_IP, unix.IP_MTU_DISCOVER}
	}
	return icmpVersion{"ip6:ipv6-icmp", 48, ipv6.ICMPTypeEchoRequest, ipv6.ICMPTypeEchoReply, unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER}
}

var errSilent = errors.New("small packets are not answered")

// Ping measures the path MTU to ask.To with ICMP echoes: the largest packet up to ask.Size that is answered without
// fragmentation. On a healthy path it takes one round trip.
func Ping(ctx context.Context, _ machine.Machine, ask node.PingRequest) (node.PingResult, error) {
	if !ask.To.IsValid() || ask.Size <= smallEcho || ask.Size > math.MaxUint16 {
		return node.PingResult{}, fmt.Errorf("ping %s with %d bytes: expected an IP address, and %d to %d bytes",
			ask.To, ask.Size, smallEcho+1, math.MaxUint16)
	}
	version := icmpFor(ask.To)
	conn, err := (&net.ListenConfig{Control: version.neverFragment}).ListenPacket(ctx, version.network, "")
	if err != nil {
		return node.PingResult{}, fmt.Errorf("ping %s: %w", ask.To, err)
	}
	defer conn.Close()
	e := echo{version: version, conn: conn, to: &net.IPAddr{IP: ask.To.AsSlice()}, mark: []byte(rand.Text()), largest: smallEcho}
	for size, lost := ask.Size, ask.Size+1; e.largest+1 < lost; size = (e.largest + lost) / 2 {
		if err := e.try(size); errors.Is(err, errSilent) {
			return node.PingResult{}, nil
		} else if err != nil {
			return node.PingResult{}, fmt.Errorf("ping %s: %w", ask.To, err)
		}
		if e.largest < size {
			lost = size
		}
	}
	return node.PingResult{Largest: min(e.largest, ask.Size)}, nil
}

// neverFragment also makes the socket ignore what the kernel has learnt of the path before.
func (v icmpVersion) neverFragment(_, _ string, raw syscall.RawConn) error {
	var set error
	err := raw.Control(func(fd uintptr) {
		set = unix.SetsockoptInt(int(fd), v.level, v.mtuOption, unix.IP_PMTUDISC_PROBE) // IPv6 has the same value
	})
	return errors.Join(err, set)
}

// echo exchanges ICMP echoes with one address.
type echo struct {
	version icmpVersion
	conn    net.PacketConn
	to      net.Addr
	mark    []byte // tells our packets from those of others
	round   int
	largest int // size that was answered, however late
}

// try sends pairs of packets until it is clear whether size is answered. The large one goes first, so a rate limit hits
// the small one.
func (e *echo) try(size int) error {
	for answered, silent := 0, 0; e.largest < size && answered < overtaken; {
		if silent == unanswered {
			return errSilent
		}
		e.round++
		if err := errors.Join(e.send(size), e.send(smallEcho)); err != nil {
			return err
		}
		switch err := e.receive(); {
		case err == nil:
			answered++
		case errors.Is(err, os.ErrDeadlineExceeded):
			silent++
		default:
			return err
		}
	}
	return nil
}

func (e *echo) send(size int) error {
	data := make([]byte, size-e.version.headers)
	copy(data, e.mark)
	packet, err := (&icmp.Message{Type: e.version.request, Body: &icmp.Echo{ID: os.Getpid(), Seq: e.round, Data: data}}).Marshal(nil)
	if err != nil {
		return err
	}
	_, err = e.conn.WriteTo(packet, e.to)
	for _, dropped := range []error{unix.EMSGSIZE, unix.ENOBUFS, unix.EPERM, unix.ENETUNREACH, unix.EHOSTUNREACH} {
		err = machine.Ignore(dropped, err) // lost on this machine already
	}
	return err
}

// receive waits for the first answer of this round.
func (e *echo) receive() error {
	if err := e.conn.SetReadDeadline(time.Now().Add(echoTimeout)); err != nil {
		return err
	}
	packet := make([]byte, math.MaxUint16)
	for {
		n, _, err := e.conn.ReadFrom(packet)
		if err != nil {
			return err
		}
		message, err := icmp.ParseMessage(e.version.reply.Protocol(), packet[:n])
		if err != nil || message.Type != e.version.reply {
			continue // the socket gets all ICMP of the machine
		}
		if body, ok := message.Body.(*icmp.Echo); ok && bytes.HasPrefix(body.Data, e.mark) {
			e.largest = max(e.largest, len(body.Data)+e.version.headers)
			if body.Seq == e.round {
				return nil
			}
		}
	}
}
