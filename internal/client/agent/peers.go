package agent

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/node/relay"
)

// Peers are the agents of one run. Those that need the same files at the same time pass them on to each other.
type Peers struct {
	program, blobs *relay.Tree
	keys           func() (relay.Keys, error)

	mu        sync.Mutex
	addresses []netip.Addr
}

// NewPeers has none yet: an Agent joins by its Peer.
func NewPeers() *Peers {
	return &Peers{program: relay.NewTree(), blobs: relay.NewTree(), keys: sync.OnceValues(relay.NewKeys)}
}

// Expect makes the machines that start to serve from now on reserve connections for that address.
func (p *Peers) Expect(address netip.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addresses = append(p.addresses, address)
}

func (p *Peers) expected() []netip.Addr {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.addresses)
}

// Peer is an agent's place among the others.
type Peer struct {
	*Peers
	Name    string
	Address netip.Addr
	Seed    bool // as in relay.Member
	Sink    event.Sink
}

// share gets the program or blobs, by m's Lacks and Upload, or by fetch from another machine.
func (a *Agent) share(ctx context.Context, program bool, m relay.Member, fetch func(relay.Keys, netip.AddrPort, []string) error) error {
	p := a.Peer
	keys, err := p.keys()
	if err != nil {
		return err
	}
	open, end := io.Pipe()
	defer end.Close()
	m.Name, m.Seed = p.Name, p.Seed
	m.Serve = sync.OnceValues(func() (netip.AddrPort, error) {
		return a.serve(ctx, relay.Offer{Keys: keys, Address: p.Address, Program: program, Peers: p.expected()}, open)
	})
	m.Fetch = func(from netip.AddrPort, digests []string) error { return fetch(keys, from, digests) }
	m.Failed = func(from string, err error) {
		why := err.Error()
		if run, ok := asRunError(err); ok {
			why = cmp.Or(run.Stderr, "it is too slow")
		}
		if ctx.Err() == nil {
			p.Sink.Emit(event.Event{Kind: event.Warning, Node: p.Name, Message: "gets its files from this computer, since " + from + " could not pass them on: " + sanitize.Line(why)})
		}
	}
	if program {
		return p.program.Get(&m)
	}
	return p.blobs.Get(&m)
}

// serveWithin is how long a machine may take until it listens.
const serveWithin = 15 * time.Second

// serve lets the machine serve until open ends.
func (a *Agent) serve(ctx context.Context, offer relay.Offer, open io.Reader) (netip.AddrPort, error) {
	program, err := a.binary.Installed()
	if err != nil {
		return netip.AddrPort{}, err
	}
	text, err := json.Marshal(offer)
	if err != nil {
		return netip.AddrPort{}, err
	}
	r, w := io.Pipe()
	defer r.Close()
	defer time.AfterFunc(serveWithin, func() { w.CloseWithError(fmt.Errorf("it did not listen within %s", serveWithin)) }).Stop()
	go func() {
		defer exit.OnPanic()
		w.CloseWithError(a.Host.Run(ctx, host.Command{Args: []string{program, "node", "serve"}, Stdin: io.MultiReader(bytes.NewReader(text), open), Stdout: w, Root: true}))
	}()
	var port uint16
	_, err = fmt.Fscanln(io.LimitReader(r, 16), &port)
	return netip.AddrPortFrom(offer.Address, port), err
}
