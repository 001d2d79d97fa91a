package status

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// errUnreached is the error of each part on a machine that could not be reached. The reason is reported once, with the machine.
var errUnreached = errors.New("the machine cannot be reached")

// statusControlPlane asks etcd and the other components of all machines for their health, in parallel.
func statusControlPlane(
	ctx context.Context, f *fleet.Fleet, mode mode, overview func() (*kube.Overview, error), s *status.Status,
) {
	machines := f.WithRole(config.ControlPlane, config.LoadBalancer)
	s.ControlPlane = make([]status.ControlPlane, len(machines))
	var all sync.WaitGroup
	for i, m := range machines {
		all.Go(func() {
			defer exit.OnPanic()
			s.ControlPlane[i] = askComponents(ctx, f, m)
		})
	}
	statusEtcd(ctx, f, mode, s)
	all.Wait()
	o, _ := overview() // statusNodes reports the error
	for i, m := range machines {
		c := &s.ControlPlane[i]
		if j := slices.IndexFunc(s.Etcd, func(e status.Member) bool { return e.Node == c.Node }); j >= 0 {
			c.Etcd = &status.Component{Healthy: s.Etcd[j].Healthy, Leader: s.Etcd[j].Leader}
		}
		if o != nil && c.Scheduler != nil {
			c.ControllerManager.Leader = o.Leader(layout.ControllerManager) == c.Node
			c.Scheduler.Leader = o.Leader(layout.Scheduler) == c.Node
		}
		if !connectionFailed(m) {
			s.Problems = append(s.Problems, componentProblems(mode, *c)...)
		}
	}
	s.Problems = append(s.Problems, mode.endpointProblems(s.ControlPlane)...)
}

// askComponents returns the health of the components on m, except etcd.
func askComponents(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) status.ControlPlane {
	c := status.ControlPlane{Node: m.Node.Name}
	if m.Node.Role == config.ControlPlane {
		_, err := connectReadyAPI(ctx, f, m)
		c.APIServer = component(err)
	}
	if m.IsRemote() {
		return c
	}
	if m.Node.Role == config.ControlPlane {
		c.ControllerManager = component(listening(ctx, m, layout.Loopback(layout.ControllerManagerPort)))
		c.Scheduler = component(listening(ctx, m, layout.Loopback(layout.SchedulerPort)))
	}
	if slices.ContainsFunc(f.Cluster.LoadBalancers(), func(n config.Node) bool { return n.Name == m.Node.Name }) {
		c.HAProxy = component(listening(ctx, m, layout.Loopback(layout.HAProxyHealthPort)))
		c.Keepalived = component(alive(m, keepalived))
		_, c.Keepalived.Leader = m.Facts.Addresses[f.Cluster.Endpoint.Addr().String()]
	}
	return c
}

// componentProblems reports the unhealthy components of one machine, except etcd, which [statusEtcd] reports.
func componentProblems(mode mode, c status.ControlPlane) []check.Problem {
	var out []check.Problem
	for _, part := range []struct {
		pod string
		is  *status.Component
	}{
		{layout.APIServer, c.APIServer}, {layout.ControllerManager, c.ControllerManager}, {layout.Scheduler, c.Scheduler},
		{"haproxy", c.HAProxy}, {keepalived, c.Keepalived},
	} {
		if part.is == nil || part.is.Healthy {
			continue
		}
		out = append(out, check.Problem{
			Topic: check.TopicComponent, Component: part.pod,
			Node: c.Node, What: part.pod + ": " + part.is.Message,
			Remedy: "/var/log/pods/kube-system_" + part.pod + "-* on the machine shows why; " +
				mode.repairRemedy("starts it again"),
		})
	}
	return out
}

func component(err error) *status.Component {
	if err != nil {
		return &status.Component{Message: err.Error()}
	}
	return &status.Component{Healthy: true}
}

// keepalived is the program that holds the shared address. It listens nowhere, so its process is looked for.
const keepalived = "keepalived"

// alive returns nil if the machine's facts list a process of the program.
func alive(m *fleet.Machine, program string) error {
	switch {
	case m.Host == nil:
		return errUnreached
	case m.Facts.Hostname == "":
		return errors.New("the machine told nothing of itself")
	case !slices.Contains(m.Facts.Running, program):
		return fmt.Errorf("no process %s runs", program)
	}
	return nil
}

// listening returns nil if the machine accepts connections at the address.
func listening(ctx context.Context, m *fleet.Machine, address string) error {
	if m.Host == nil {
		return errUnreached
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // a slow machine is not a dead one
	defer cancel()
	conn, err := m.Host.Dial(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}
