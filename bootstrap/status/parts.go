package status

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// errUnreached is the error of each part on a machine that could not be reached. The reason is reported once, with the machine.
var errUnreached = errors.New("the machine cannot be reached")

// statusEtcd asks every member about itself.
func statusEtcd(ctx context.Context, f *fleet.Fleet, s *status.Status) {
	members := f.ControlPlanes()
	s.Etcd = make([]status.Member, len(members))
	var wg sync.WaitGroup
	var mu sync.Mutex
	for i, m := range members {
		wg.Go(func() {
			defer exit.OnPanic()
			found, err := statusMember(ctx, f, m)
			s.Etcd[i] = found
			if m.Facts.EtcdData == node.EtcdDataMissing {
				err = errors.New("its etcd data is missing: is the disk mounted that belongs at " + layout.Etcd + "?")
			}
			if err != nil {
				mu.Lock()
				defer mu.Unlock()
				s.Problems = append(s.Problems, status.Problem{About: status.AboutMember, Node: m.Node.Name, What: err.Error(), Remedy: "/var/log/pods/kube-system_etcd-* on the machine shows why; " + byApply(f, "starts it again")})
			}
		})
	}
	wg.Wait()
	if lost := new(admin.LostError); f.Here == "" && errors.As(admin.Lost(ctx, f, admin.Dataless), &lost) {
		s.Problems = append(s.Problems, status.Problem{About: status.AboutQuorum, What: lost.Error(), Remedy: lost.Remedy()})
	}
	s.Problems = append(s.Problems, quorumLostHere(f, s.Etcd)...)
	var newest uint64
	for _, m := range s.Etcd {
		newest = max(newest, m.Index)
	}
	for i := range s.Etcd {
		if s.Etcd[i].Index > 0 {
			s.Etcd[i].Lag = newest - s.Etcd[i].Index
		}
	}
}

func statusMember(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) (status.Member, error) {
	out := status.Member{Node: m.Node.Name}
	if m.Host == nil && !m.Elsewhere() {
		return out, nil // told of already
	}
	client, err := m.Etcd()
	if err != nil {
		return out, err
	}
	defer client.Close()
	s, err := client.Status(ctx)
	if err != nil {
		return out, err
	}
	out.ID, out.Leader, out.Learner, out.Version = fmt.Sprintf("%x", s.ID), s.ID == s.Leader, s.Learner, s.Version
	out.DBBytes, out.InUse, out.Index = s.DBSize, s.DBSizeInUse, s.RaftIndex
	if err = client.Voting(ctx); err == nil {
		out.Healthy = true
	}
	return out, err
}

// statusControlPlane asks each component on each machine for its health.
func statusControlPlane(ctx context.Context, f *fleet.Fleet, s *status.Status) {
	leaders := leaders(ctx, f)
	balanced := map[string]bool{}
	for _, n := range f.Cluster.LoadBalancers() {
		balanced[n.Name] = true
	}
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
		if m.Node.Role == config.ControlPlane && !m.Elsewhere() {
			c.ControllerManager = component(listening(ctx, m, layout.Loopback(layout.ControllerManagerPort)))
			c.Scheduler = component(listening(ctx, m, layout.Loopback(layout.SchedulerPort)))
			c.ControllerManager.Leader = leaders[layout.ControllerManager] == m.Node.Name
			c.Scheduler.Leader = leaders[layout.Scheduler] == m.Node.Name
		}
		if balanced[m.Node.Name] && !m.Elsewhere() {
			c.HAProxy = component(listening(ctx, m, layout.Loopback(layout.HAProxyHealthPort)))
			c.Keepalived = component(alive(m, keepalived))
			_, c.Keepalived.Leader = m.Facts.Addresses[f.Cluster.Endpoint.Addr().String()]
		}
		s.ControlPlane = append(s.ControlPlane, c)
		if m.Host != nil || m.Elsewhere() {
			s.Problems = append(s.Problems, componentProblems(f, c)...)
		}
	}
	statusHolders(f, s)
}

// componentProblems tells what is not well on one machine, but for etcd, whose members have told it.
func componentProblems(f *fleet.Fleet, c status.ControlPlane) []status.Problem {
	var out []status.Problem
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
		out = append(out, status.Problem{
			About: status.Topic(part.pod),
			Node:  c.Node, What: part.pod + ": " + part.is.Message,
			Remedy: "/var/log/pods/kube-system_" + part.pod + "-* on the machine shows why; " + byApply(f, "starts it again"),
		})
	}
	return out
}

// statusHolders checks that exactly one machine has the shared address.
func statusHolders(f *fleet.Fleet, s *status.Status) {
	if f.Cluster.LoadBalancer.Kind != config.VIP || f.Here != "" { // which machine has it, only all of them can tell
		return
	}
	var holders []string
	for _, c := range s.ControlPlane {
		if c.Keepalived != nil && c.Keepalived.Leader {
			holders = append(holders, c.Node)
		}
	}
	if len(holders) != 1 {
		s.Problems = append(s.Problems, status.Problem{
			About:  status.AboutEndpoint,
			What:   strings.TrimSpace(fmt.Sprintf("%d machines hold the endpoint's address %s %s", len(holders), f.Cluster.Endpoint.Addr(), strings.Join(holders, ", "))),
			Remedy: "logs of the keepalived pods; VRRP (IP protocol 112) must pass between the balancers",
		})
	}
}

// leaders tells which node holds each component's lease.
func leaders(ctx context.Context, f *fleet.Fleet) map[string]string {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return nil // told of already
	}
	return client.Leaders(ctx, layout.ControllerManager, layout.Scheduler)
}

func component(err error) *status.Component {
	if err != nil {
		return &status.Component{Message: err.Error()}
	}
	return &status.Component{Healthy: true}
}

func statusAPI(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	switch {
	case m.Elsewhere():
		_, err := f.APIAt(ctx, m.Node.Address)
		return err
	case m.Host == nil:
		return errUnreached
	}
	return m.APIReady(ctx)
}

// keepalived is the program that holds the shared address. It listens nowhere, so its process is looked for.
const keepalived = "keepalived"

// alive is nil when a process of the program lived as the machine told its facts.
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

// listening is nil when something on the machine accepts connections at the address.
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
