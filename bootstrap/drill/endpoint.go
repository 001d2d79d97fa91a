package drill

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"time"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/drill/report"
	"github.com/slipway/slipway/internal/drill/traffic"
	"github.com/slipway/slipway/pki"
)

// findEndpoint finds the endpoint that the cluster's clients use, and from where to reach it: from this machine if
// possible, else from a worker.
func (d *drilling) findEndpoint(ctx context.Context, about *report.Report) error {
	server := (&components.Input{Cluster: d.fleet.Cluster, Certs: d.fleet.Certs}).AdminServerURL()
	inside := false
	if lb := d.fleet.Cluster.LoadBalancer; lb.Kind == config.NodeLocal && d.fleet.Cluster.Endpoint.Port() == 0 {
		server, inside = fmt.Sprintf("https://127.0.0.1:%d", lb.Port), true // only the nodes themselves reach it
	}
	at, err := url.Parse(server)
	if err != nil {
		return err
	}
	if _, err := d.fleet.Certs.EnsureAdmin(d.fleet.Cluster, time.Now()); err != nil { // the stored one may be revoked
		return err
	}
	admin := d.fleet.Certs.SharedLeaf(pki.Admin)
	d.access = traffic.Access{
		Server: server, CA: d.fleet.Certs.TrustBundle(pki.KubernetesCA), Cert: admin.Cert, Key: admin.Key,
		Dial: traffic.Dialer(),
	}
	about.Cluster, about.Endpoint, about.Via = d.fleet.Cluster.Name, at.Host, "this machine"
	about.Rate, about.PollRate = d.Rate, d.PollRate
	if !inside && connects(ctx, d.access, at.Host) == nil {
		return nil
	}
	from := d.connections[0]
	for _, c := range d.connections {
		if c.m.Node.Role == config.Worker {
			from = c
			break
		}
	}
	about.Via, d.access.Dial = from.m.Node.Name, from.Dial
	if err := connects(ctx, d.access, at.Host); err != nil {
		return fmt.Errorf("the endpoint %s is reached neither from this machine nor from %s: %w", at.Host, from.m.Node.Name, err)
	}
	return nil
}

func connects(ctx context.Context, a traffic.Access, host string) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	var conn net.Conn
	conn, err := a.Dial(ctx, "tcp", host)
	if err != nil {
		return err
	}
	return conn.Close()
}
