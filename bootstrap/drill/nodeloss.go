package drill

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/drill/report"
	"github.com/slipway/slipway/internal/node"
)

// DefaultNodeLossDuration is the default for how long [NodeLoss] keeps the node off the network.
const DefaultNodeLossDuration = time.Minute

// NodeLoss cuts a control plane off the network for o.Duration. Only the SSH connection that does this is kept.
func NodeLoss(ctx context.Context, f *fleet.Fleet, o Options) (*report.Report, error) {
	return drillEtcd(ctx, f, report.Report{Drill: "node-loss"}, 3, o, scenario{choose: chooseNode, run: cutOff, away: true})
}

// chooseNode chooses the control plane whose loss hurts most: the one with the endpoint's address, else the one with
// etcd's leader. It never chooses the node that the load goes through.
func chooseNode(ctx context.Context, d *drilling) error {
	via := d.loadNode(ctx)
	if d.Node != "" && d.Node == via {
		return fleet.FlagErrorf("node", "%s is what the load goes through, "+
			"since this machine does not reach the endpoint: name another",
			via)
	}
	leader, err := etcdLeader(ctx, d.fleet)
	if err != nil {
		return err
	}
	var first *fleet.Machine
	for _, m := range d.fleet.ControlPlanes() {
		if m.Node.Name == via {
			continue
		}
		if m.Node.Name == d.Node {
			d.victims = []*fleet.Machine{m}
			return nil
		}
		if first == nil || m == leader {
			first = m
		}
	}
	for _, m := range d.fleet.ControlPlanes() {
		if m.Node.Name != via && d.hasEndpoint(ctx, m) {
			first = m
		}
	}
	d.victims = []*fleet.Machine{first}
	return nil
}

// loadNode is the node that the load will go through; "" if this machine sends it itself.
func (d *drilling) loadNode(ctx context.Context) string {
	var about report.Report
	if err := d.findEndpoint(ctx, &about); err != nil || about.Via == "this machine" {
		return "" // if there is no way at all, prepare reports it
	}
	return about.Via
}

// hasEndpoint reports whether m has the endpoint's address now.
func (d *drilling) hasEndpoint(ctx context.Context, m *fleet.Machine) bool {
	if d.fleet.Cluster.LoadBalancer.Kind != config.VIP {
		return false
	}
	address, table := kernelEntry(d.fleet.Cluster.Endpoint.Addr())
	return m.Host.Run(ctx, host.Command{Args: []string{"grep", "-qwF", address, table}}) == nil
}

// peer is the address that the SSH connection to m comes from, as m sees it, and the port on m.
func peer(ctx context.Context, m *fleet.Machine) (from netip.Addr, port uint16, err error) {
	var out bytes.Buffer
	if err := m.Host.Run(ctx, host.Command{Args: []string{"sh", "-c", `echo "$SSH_CONNECTION"`}, Stdout: &out}); err != nil {
		return from, 0, err
	}
	return parsePeer(out.String())
}

// parsePeer reads SSH_CONNECTION: address and port of the client, then those of the server.
func parsePeer(text string) (from netip.Addr, port uint16, err error) {
	words := strings.Fields(text)
	if len(words) != 4 {
		return from, 0, fmt.Errorf("SSH_CONNECTION is %q, and four words were expected: "+
			"without it nobody could get back to the machine", text)
	}
	if from, err = netip.ParseAddr(words[0]); err != nil {
		return from, 0, fmt.Errorf("SSH_CONNECTION: %w", err)
	}
	n, err := strconv.ParseUint(words[3], 10, 16)
	if err != nil {
		return from, 0, fmt.Errorf("SSH_CONNECTION: %w", err)
	}
	return from.Unmap().WithZone(""), uint16(n), nil
}

func cutOff(ctx context.Context, d *drilling) error {
	err := d.fleet.RunParallelStage("cut off", d.victims, func(m *fleet.Machine, _ event.Sink) error {
		from, port, err := peer(ctx, m)
		if err != nil {
			return err
		}
		// If this program is killed, the machine rejoins the network by itself.
		s := node.IsolateRequest{Peer: from, Port: port, For: d.Duration + 30*time.Second}
		if d.fleet.Cluster.LoadBalancer.Kind == config.VIP {
			s.Address = d.fleet.Cluster.Endpoint.Addr()
		}
		d.rec.RecordFault("it was cut off the network", true, m.Node.Name)
		return m.Agent.Isolate(ctx, s)
	})
	if err == nil {
		err = passTime(ctx, d.fleet, "away", d.Duration)
	}
	return d.mendVictims(ctx, "plug in", err)
}
