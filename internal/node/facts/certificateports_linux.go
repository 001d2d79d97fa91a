package facts

import (
	"context"
	"crypto/tls"
	"net/netip"
	"sync"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// handshakeTimeout limits the wait for one port.
const handshakeTimeout = 3 * time.Second

// probeCertificates connects to each TLS port at address whose certificate is among files. kubelet is the path of the
// kubelet's serving certificate.
func probeCertificates(
	ctx context.Context, address netip.Addr, files map[string]node.Certificate, kubelet string,
) (ports []node.ServedCertificate) {
	add := func(port uint16, candidates ...string) {
		for _, file := range candidates {
			if _, found := files[file]; found {
				ports = append(ports, node.ServedCertificate{Port: port, File: file})
				return
			}
		}
	}
	add(layout.APIServerPort, layout.PKI+"/apiserver.crt")
	add(layout.EtcdClientPort, layout.EtcdKeys+"/server.crt", layout.EtcdPKI+"/server.crt") // kubeadm has no copies
	add(layout.EtcdPeerPort, layout.EtcdKeys+"/peer.crt", layout.EtcdPKI+"/peer.crt")
	add(layout.EtcdMetricsPort, pki.MetricsPath+".crt")
	add(layout.KubeletPort, kubelet)
	var all sync.WaitGroup
	for i := range ports {
		all.Go(func() {
			defer exit.OnPanic()
			var err error
			if ports[i].Certificate, err = fetchCertificate(ctx, netip.AddrPortFrom(address, ports[i].Port)); err != nil {
				ports[i].Error = err.Error()
			}
		})
	}
	all.Wait()
	return ports
}

// fetchCertificate returns the certificate that a TLS server shows, valid or not.
func fetchCertificate(ctx context.Context, server netip.AddrPort) (shown *node.Certificate, err error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	dialer := tls.Dialer{Config: &tls.Config{
		MinVersion:         tls.VersionTLS12,
		InsecureSkipVerify: true, //nolint:gosec // only the certificate is read, and nothing is sent
		VerifyConnection: func(s tls.ConnectionState) error {
			shown = new(describeCertificate(s.PeerCertificates[0]))
			return nil
		},
	}}
	conn, err := dialer.DialContext(ctx, "tcp", server.String())
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	if shown != nil { // etcd ends the handshake afterwards, because it wants a client certificate
		return shown, nil
	}
	return nil, err
}
