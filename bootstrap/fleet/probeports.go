package fleet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// dialFunc opens a connection, as [net.Dialer.DialContext] does.
type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// portTimeout limits the connection to a port, and then the TLS handshake.
const portTimeout = 3 * time.Second

// dialers returns a function for each place from which the command can connect: this process, and each connected machine.
func (f *Fleet) dialers() []dialFunc {
	dialers := []dialFunc{f.connector().Dial}
	for _, m := range f.Machines {
		if m.Host != nil && f.LocalNode == "" {
			dialers = append(dialers, m.Host.Dial)
		}
	}
	return dialers
}

// probePorts returns a sign for each port of etcd or the API server that accepts connections at m's address. Only
// a control plane has such ports.
func probePorts(ctx context.Context, m *Machine) (signs []Presence) {
	if m.Node.Role != config.ControlPlane {
		return nil
	}
	ports := []uint16{layout.EtcdClientPort, layout.APIServerPort, layout.EtcdPeerPort}
	found := make([]Presence, len(ports))
	var wg sync.WaitGroup
	for i, port := range ports {
		wg.Go(func() {
			defer exit.OnPanic()
			found[i] = probePort(ctx, m, netip.AddrPortFrom(m.Node.Address, port))
		})
	}
	wg.Wait()
	for _, sign := range found {
		if sign.Seen != "" {
			signs = append(signs, sign)
		}
	}
	return signs
}

// probePort returns what listens at one port of m, or the zero Presence if nothing does.
func probePort(ctx context.Context, m *Machine, at netip.AddrPort) Presence {
	dial := findDialer(ctx, m.fleet, at.String())
	if dial == nil {
		return Presence{}
	}
	listens := fmt.Sprintf("takes connections at %s, port %d", at.Addr(), at.Port())
	remedy := repairLogin
	if m.fleet.LocalNode != "" {
		remedy = "repair that machine, switch it off, or run slipway reset on it; then run this again"
	}
	switch {
	case hasForeignCertificate(ctx, m.fleet, dial, at):
		return Presence{Liveness: Silent, Seen: "another cluster " + listens}
	case at.Port() == layout.EtcdClientPort && votes(ctx, m, dial):
		return Presence{Serving, listens + ", where its etcd member votes", remedy}
	case at.Port() == layout.APIServerPort && checkReady(ctx, m.fleet, dial, APIURL(at.Addr())) == nil:
		return Presence{Serving, listens + ", where its API server is ready", remedy}
	}
	return Presence{Alive, listens, remedy}
}

// findDialer returns the first of [Fleet.dialers] that connects to address, or nil if none does within portTimeout.
func findDialer(ctx context.Context, f *Fleet, address string) dialFunc {
	ctx, cancel := context.WithTimeout(ctx, portTimeout)
	defer cancel()
	dialers := f.dialers()
	results := make(chan dialFunc, len(dialers))
	for _, dial := range dialers {
		go func() {
			defer exit.OnPanic()
			conn, err := dial(ctx, "tcp", address)
			if err != nil {
				results <- nil
				return
			}
			_ = conn.Close() // nothing was sent
			results <- dial
		}()
	}
	for range dialers {
		select {
		case dial := <-results:
			if dial != nil {
				return dial
			}
		case <-ctx.Done(): // a dial through another machine may take longer than that
			return nil
		}
	}
	return nil
}

// votes reports whether the etcd member on m serves a read that needs a quorum.
func votes(ctx context.Context, m *Machine, dial dialFunc) bool {
	access := m.EtcdAccess()
	access.Dial = dial
	client, err := m.fleet.ConnectEtcd(access)
	if err != nil {
		return false
	}
	defer client.Close()
	return client.CheckHealthy(ctx) == nil
}

// hasForeignCertificate reports whether the server at the address shows a certificate that no CA of this cluster has
// signed. The machine, or its address, then belongs to another cluster.
func hasForeignCertificate(ctx context.Context, f *Fleet, dial dialFunc, at netip.AddrPort) bool {
	ctx, cancel := context.WithTimeout(ctx, portTimeout)
	defer cancel()
	conn, err := dial(ctx, "tcp", at.String())
	if err != nil {
		return false
	}
	defer conn.Close()
	foreign := false
	verify := func(s tls.ConnectionState) error {
		shown := s.PeerCertificates[0]
		_, err := shown.Verify(x509.VerifyOptions{
			Roots:       f.CertPool(pki.KubernetesCA, pki.EtcdCA),
			KeyUsages:   []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
			CurrentTime: shown.NotAfter.Add(-time.Second),
		})
		foreign = err != nil
		return nil
	}
	client := tls.Client(conn, &tls.Config{
		MinVersion: tls.VersionTLS12, VerifyConnection: verify,
		InsecureSkipVerify: true, //nolint:gosec // only the certificate is read, and nothing is sent
	})
	_ = client.HandshakeContext(ctx) // etcd ends it for lack of a client certificate, after it has shown its own
	return foreign
}
