package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// Probe tests in parallel whether a Service, DNS and other pods can be reached from the machine, or from the network
// namespace of ask.Pod. Failed tests are in the result. It only opens sockets, and changes nothing.
func Probe(ctx context.Context, m machine.Machine, ask node.ProbeRequest) (found node.ProbeResult, err error) {
	var from namespace
	if ask.Pod.IsValid() {
		if from, err = namespaceOf(m, ask.Pod); err != nil {
			return found, err
		}
	}
	var all errgroup.Group
	all.Go(func() error {
		defer exit.OnPanic()
		found.Service = thrice(ctx, func(ctx context.Context) error {
			conn, err := from.dial(ctx, "tcp", ask.Service)
			if err != nil {
				return err
			}
			return conn.Close()
		})
		return nil
	})
	pongs := make([]node.PingResult, len(ask.Peers))
	for i, peer := range ask.Peers {
		all.Go(func() error {
			defer exit.OnPanic()
			return from.do(func() (err error) {
				pongs[i], err = Ping(ctx, m, node.PingRequest{To: peer, Size: smallEcho + 1})
				return err
			})
		})
	}
	if ask.DNS.IsValid() {
		found.DNS = thrice(ctx, func(ctx context.Context) error { return resolve(ctx, from, ask) })
	}
	err = all.Wait()
	for i, pong := range pongs {
		if pong.Largest == 0 {
			found.Silent = append(found.Silent, ask.Peers[i])
		}
	}
	return found, err
}

// thrice says why the last of three attempts failed; "" if one succeeded.
func thrice(ctx context.Context, try func(context.Context) error) string {
	err := retry.OnError(wait.Backoff{Steps: 3, Duration: 200 * time.Millisecond}, func(error) bool { return true }, func() error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return try(ctx)
	})
	if err != nil {
		return err.Error()
	}
	return ""
}

func resolve(ctx context.Context, from namespace, ask node.ProbeRequest) error {
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return from.dial(ctx, network, ask.DNS)
	}}
	addresses, err := resolver.LookupNetIP(ctx, "ip", ask.Name)
	if e, ok := errors.AsType[*net.DNSError](err); ok {
		e.Server = ask.DNS.String() // it names that of resolv.conf
	}
	if err == nil && !slices.ContainsFunc(addresses, func(a netip.Addr) bool { return a.Unmap() == ask.Service.Addr() }) {
		err = fmt.Errorf("%s is %v, expected %s", ask.Name, addresses, ask.Service.Addr())
	}
	return err
}
