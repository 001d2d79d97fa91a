package fleet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"strconv"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/pki"
)

// ProbeControlPlanePorts returns a port of etcd or the API server that accepts TCP connections at address, or 0 if none does within
// three seconds. It tries from this process and from each connected machine.
func ProbeControlPlanePorts(ctx context.Context, f *Fleet, address netip.Addr) int {
	dials := []func(context.Context, string, string) (net.Conn, error){(&net.Dialer{}).DialContext}
	for _, m := range f.Machines {
		dials = append(dials, m.dialer())
	}
	found := make(chan int, len(dials)*3)
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	waiting := 0
	for _, dial := range dials {
		for _, port := range []int{layout.APIServerPort, layout.EtcdPeerPort, layout.EtcdClientPort} {
			waiting++
			go func() {
				defer exit.OnPanic()
				conn, err := dial(ctx, "tcp", net.JoinHostPort(address.String(), strconv.Itoa(port)))
				if err != nil {
					found <- 0
					return
				}
				_ = conn.Close() // nothing was sent
				found <- port
			}()
		}
	}
	for range waiting {
		select {
		case port := <-found:
			if port != 0 {
				return port
			}
		case <-ctx.Done(): // a dial through another machine may take longer than that
			return 0
		}
	}
	return 0
}

// ProbeUnreachable returns a port at which etcd or the API server still listens on m, which the command cannot log in to; 0 if
// there is none. saidDead means that the operator has declared m dead: a server with another cluster's certificate then
// does not count.
func ProbeUnreachable(ctx context.Context, f *Fleet, m *Machine, saidDead bool) int {
	if IsForeign(m.ConnectErr) { // the machine itself says so
		return 0
	}
	port := ProbeControlPlanePorts(ctx, f, m.Node.Address)
	if port != 0 && saidDead && hasForeignCertificate(ctx, f, m.Node.Address, port) {
		return 0
	}
	return port
}

// hasForeignCertificate reports whether the server at address and port shows a certificate that no CA of this cluster
// has signed. The machine, or its address, then belongs to another cluster.
func hasForeignCertificate(ctx context.Context, f *Fleet, address netip.Addr, port int) bool {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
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
	dialer := &tls.Dialer{Config: &tls.Config{
		MinVersion: tls.VersionTLS12, VerifyConnection: verify,
		InsecureSkipVerify: true, //nolint:gosec // only the certificate is read, and nothing is sent
	}}
	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(address.String(), strconv.Itoa(port)))
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return foreign
}
