package status

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// errUnreached is the error of each part on a machine that could not be reached. The reason is reported once, with the machine.
var errUnreached = errors.New("the machine cannot be reached")

// statusControlPlane asks each component on each machine for its health.
func statusControlPlane(ctx context.Context, f *fleet.Fleet, mode mode, o *kube.Overview, s *status.Status) {
	balancers := f.Cluster.LoadBalancers()
	etcd := map[string]status.Member{}
	for _, m := range s.Etcd {
		etcd[m.Node] = m
	}
	for _, m := range f.Machines {
		if m.Node.Role == config.Worker {
			continue
		}
		c := status.ControlPlane{Node: m.Node.Name}
		if m.Node.Role == config.ControlPlane {
			c.Etcd = &status.Component{Healthy: etcd[m.Node.Name].Healthy, Leader: etcd[m.Node.Name].Leader}
			c.APIServer = component(statusAPI(ctx, f, m))
		}
		if m.Node.Role == config.ControlPlane && !m.IsRemote() {
			c.ControllerManager = component(listening(ctx, m, layout.Loopback(layout.ControllerManagerPort)))
			c.Scheduler = component(listening(ctx, m, layout.Loopback(layout.SchedulerPort)))
			c.ControllerManager.Leader = o.Leader(layout.ControllerManager) == m.Node.Name
			c.Scheduler.Leader = o.Leader(layout.Scheduler) == m.Node.Name
		}
		if slices.ContainsFunc(balancers, func(n config.Node) bool { return n.Name == m.Node.Name }) && !m.IsRemote() {
			c.HAProxy = component(listening(ctx, m, layout.Loopback(layout.HAProxyHealthPort)))
			c.Keepalived = component(alive(m, keepalived))
			_, c.Keepalived.Leader = m.Facts.Addresses[f.Cluster.Endpoint.Addr().String()]
		}
		s.ControlPlane = append(s.ControlPlane, c)
		if !connectionFailed(m) {
			s.Problems = append(s.Problems, componentProblems(mode, c)...)
		}
	}
	s.Problems = append(s.Problems, mode.endpointProblems(s.ControlPlane)...)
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

func statusAPI(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	switch {
	case m.IsRemote():
		_, err := f.ConnectReadyAPI(ctx, m.Node.Address)
		return err
	case m.Host == nil:
		return errUnreached
	}
	return m.CheckAPIReady(ctx)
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
