package fleet

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/slipway/slipway/distro/kube/bmc"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// Liveness says what the signs of life prove about a machine. A larger value outweighs a smaller one.
type Liveness int

const (
	// Silent means that the machine shows no sign of life. It may be dead, or cut off.
	Silent Liveness = iota
	// Untested means that SSH failed before it reached the machine, as with a broken bastion.
	Untested
	// Off means that the machine runs nothing of this node: its BMC reports Off, or it was installed again.
	Off
	// Alive means that the machine runs.
	Alive
	// Serving means that its etcd member votes, or its API server is ready. So etcd has a quorum.
	Serving
)

// Presence is what a command has seen of a machine to which it has no connection.
type Presence struct {
	Liveness Liveness
	// Seen is the evidence, as one line that follows the node's name: "takes connections at 10.0.0.12, port 2379".
	Seen string
	// Remedy says how to get past a machine that is not [Silent] or [Off].
	Remedy string
}

// Runs reports whether the machine has shown a sign of life.
func (p Presence) Runs() bool { return p.Liveness >= Alive }

// Probe looks for signs of life from m, whose login has failed with m.ConnectErr or was not possible. It judges that
// error, asks the BMC, and tries the ports of etcd and the API server from here and from each connected machine. It takes
// some seconds if m is dead, and changes nothing. Later calls return the first result.
func (m *Machine) Probe(ctx context.Context) Presence {
	if m.presence == nil {
		m.presence = new(m.weighSigns(ctx, m.judgeLogin(m.ConnectErr), probePorts(ctx, m)))
	}
	return *m.presence
}

// probeTimeout limits each login and the command that look for a sign of life. Time on the operator's side, as for
// ssh -G or in the queue of the ProxyCommands, does not count.
const probeTimeout = 5 * time.Second

// ProbeAgain is like [Machine.Probe], but first tries a new login, and never returns an earlier result. It leaves m as
// it is.
func (m *Machine) ProbeAgain(ctx context.Context) Presence {
	if m.fleet.LocalNode != "" || !m.Node.Address.IsValid() { // SSH cannot reach it
		return m.weighSigns(ctx, m.judgeLogin(nil), probePorts(ctx, m))
	}
	ports := Start(func() []Presence { return probePorts(ctx, m) })
	_, login := m.fleet.tryLogin(ctx, m.Node)
	return m.weighSigns(ctx, login, ports())
}

// tryLogin logs in to the machine at n's address, reads its owner, and disconnects. It returns what that says about n,
// and a machine with the owner in its Facts, or with the error in its ConnectErr.
func (f *Fleet) tryLogin(ctx context.Context, n config.Node) (*Machine, Presence) {
	m := &Machine{fleet: f, Node: n}
	m.Node.SSH.Timeout = min(cmp.Or(n.SSH.Timeout, probeTimeout), probeTimeout)
	if m.ConnectErr = m.connect(ctx, false); m.ConnectErr != nil {
		return m, m.judgeLogin(m.ConnectErr)
	}
	within, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	m.disconnect(m.ReadOwner(within))
	if m.ConnectErr == nil && m.CheckOwner() != nil {
		return m, m.judgeOwner()
	}
	return m, Presence{Alive, "answers over SSH", "to give the machine up, switch it off; then run this again"}
}

// weighSigns returns the strongest sign of life: of the login, the ports, or the BMC.
func (m *Machine) weighSigns(ctx context.Context, login Presence, ports []Presence) Presence {
	signs := []Presence{login}
	if m.Node.BMC != nil && !IsCopy(m.fleet) { // a copy's BMCs are the original's
		signs = append(signs, askBMC(ctx, m.Node))
	}
	if login.Liveness != Off { // otherwise another node listens there
		signs = append(signs, ports...)
	}
	strongest := login
	for _, sign := range signs[1:] {
		switch {
		case sign.Liveness > strongest.Liveness:
			strongest = sign
		case sign.Liveness == Silent && strongest.Liveness < Off:
			strongest.Seen += ", and " + sign.Seen
		}
	}
	strongest.Seen = sanitize.Line(strongest.Seen)
	return strongest
}

// repairLogin is the remedy for a machine that may run, and that the command cannot log in to.
const repairLogin = "repair the SSH login, or switch the machine off; then run this again"

// judgeLogin returns what the error of a login says about the machine. err is nil if no login was tried.
func (m *Machine) judgeLogin(err error) Presence {
	silence, silent := errors.AsType[*host.UnreachableError](err)
	key, wrongKey := errors.AsType[*host.HostKeyError](err)
	switch {
	case err == nil:
		return Presence{Liveness: Silent, Seen: "does not answer"}
	case IsForeign(err):
		return m.judgeOwner()
	case host.IsInconclusive(err):
		return Presence{Untested, fmt.Sprintf("may be running (%v)", err), repairLogin}
	case stalledAfterHandshake(err):
		return Presence{Alive, fmt.Sprintf("answers over SSH, and then stalls (%s)", silence.Phase), repairLogin}
	case silent:
		return Presence{Liveness: Silent, Seen: fmt.Sprintf("does not answer (%s: %v)", silence.Phase, silence.Err)}
	case wrongKey && key.Known != "":
		return Presence{Liveness: Silent, Seen: "has another SSH host key at its address"}
	}
	return Presence{Alive, fmt.Sprintf("may be running: the SSH login fails (%v)", err), repairLogin}
}

// judgeOwner returns what it means that the machine at m's address is another node, as m.Facts say. If that is a node of
// this cluster, and the file does not have it there, the addresses of control planes may be mixed up.
func (m *Machine) judgeOwner() Presence {
	f := m.fleet
	declaredHere := slices.ContainsFunc(f.Cluster.Nodes, func(n config.Node) bool {
		return n.Name == m.Facts.Node && n.Address == m.Node.Address
	})
	if m.Node.Role != config.ControlPlane || m.Facts.Cluster != f.Certs.ClusterID() || declaredHere {
		return Presence{Liveness: Off, Seen: "is another node by now"}
	}
	return Presence{Alive, "answers over SSH as " + m.Facts.Node + " of this cluster",
		fmt.Sprintf("in %s, give %s the address %s; then run this again", f.Cluster.File, sanitize.Line(m.Facts.Node), m.Node.Address)}
}

// stalledAfterHandshake reports whether a machine has proved its host key and then stopped answering, as one with a
// hanging disk does. Earlier failures are no sign of life: a forwarded port accepts connections for a machine that is
// off.
func stalledAfterHandshake(err error) bool {
	e, ok := errors.AsType[*host.UnreachableError](err)
	return ok && e.Phase != host.PhaseConnect && e.Phase != host.PhaseHandshake
}

// askBMC returns what n's BMC says. A dead machine's BMC may be dead, too, so an error proves nothing.
func askBMC(ctx context.Context, n config.Node) Presence {
	var state bmc.Machine
	b, err := ReadBMCLogin(n)
	if err == nil {
		state, err = b.Read(ctx)
	}
	switch {
	case err != nil:
		return Presence{Liveness: Silent, Seen: "its BMC does not confirm that it is off: " + err.Error()}
	case state.Power == bmc.Off:
		return Presence{Liveness: Off, Seen: "is off, as its BMC reports"}
	}
	return Presence{Alive, "is not off, as its BMC reports",
		"switch the machine off, and run this again. While the node is in the cluster file: `slipway node power off " + n.Name + "`"}
}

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
		remedy = "repair that machine, switch it off, or run `slipway reset` on it; then run this again"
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
