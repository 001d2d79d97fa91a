package network

import (
	"cmp"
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

// Probe tests in parallel whether a Service, DNS and other pods can be reached from the network namespace of ask.Pod,
// or from the machine if there is none. It always tries the Service and DNS from the machine, too, as a pod on the
// host network would. Failed tests are in the result. It only opens sockets, and changes nothing.
func Probe(ctx context.Context, m machine.Machine, ask node.ProbeRequest) (node.ProbeResult, error) {
	if !ask.Pod.IsValid() {
		return probeFrom(ctx, m, "", ask)
	}
	pod, err := namespaceOf(m, ask.Pod)
	if err != nil {
		return node.ProbeResult{}, err
	}
	var onHost node.ProbeResult
	var host errgroup.Group
	host.Go(func() (err error) {
		defer exit.OnPanic()
		same := node.ProbeRequest{Service: ask.Service, Name: ask.Name}
		if !ask.NoHostDNS {
			same.DNS = ask.DNS
		}
		onHost, err = probeFrom(ctx, m, "", same)
		return err
	})
	found, err := probeFrom(ctx, m, pod, ask)
	err = cmp.Or(host.Wait(), err)
	if found.Service == "" && onHost.Service != "" {
		found.Service = "from the host network: " + onHost.Service
	}
	// The tested Service has no pod behind the bridge, so it answers in spite of this setting.
	_, noBridge := net.InterfaceByName("cni0")
	if found.Service == "" && noBridge == nil && m.FirstLine("/proc/sys/net/bridge/bridge-nf-call-iptables") == "0" {
		found.Service = "net.bridge.bridge-nf-call-iptables is 0, so pods get no answer from a Service's pods on their own node"
	}
	if found.DNS == "" && onHost.DNS != "" {
		found.DNS = "from the host network: " + onHost.DNS
	}
	return found, err
}

func probeFrom(ctx context.Context, m machine.Machine, from namespace, ask node.ProbeRequest) (found node.ProbeResult, err error) {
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
