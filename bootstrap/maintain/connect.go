package maintain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/maintenance"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
)

var errShuttingDown = errors.New("it is shutting down")

// bootTimeout returns how long a machine may be silent. Servers test their memory for many minutes.
func bootTimeout(via *reach.Reach) time.Duration { return cmp.Or(via.Timeout, 15*time.Minute) }

// connect reads the cluster's record, and returns the named machines in the order of the file. Without names it returns
// all that slipway node out has not taken out. A machine that cannot be reached has a [reach.Machine.ConnectErr].
// The connections survive reboots.
func connect(ctx context.Context, via *reach.Reach, names []string) (p *progress, chosen []*reach.Machine, err error) {
	if err := guardDeclared(via, names); err != nil {
		return nil, nil, err
	}
	p = &progress{via: via}
	err = via.RunStage("connect", func(sink event.Sink) (err error) {
		if err := reachAPI(ctx, via, sink); err != nil {
			return err
		}
		if p.record, err = maintenance.Load(ctx, via); err != nil {
			return err
		}
		via.Declare(via.Cluster.Nodes)
		var needed []*reach.Machine
		for _, m := range via.Machines {
			manual := p.record.Away[m.Node.Name].Manual
			switch {
			case slices.Contains(names, m.Node.Name) || len(names) == 0 && !manual:
				chosen, needed = append(chosen, m), append(needed, m)
			case manual && m.Host == nil:
				m.SkipAway()
			case m.Node.Role != config.Worker:
				needed = append(needed, m)
			}
		}
		return reach.ForEach(needed, func(m *reach.Machine) error {
			if m.Host == nil && m.ConnectErr == nil {
				keepConnected(ctx, m)
			}
			if reach.IsForeign(m.ConnectErr) {
				return m.ConnectErr
			}
			return ctx.Err()
		})
	})
	return p, chosen, err
}

// guardDeclared refuses names that the file does not declare.
func guardDeclared(via *reach.Reach, names []string) error {
	for _, name := range names {
		if !via.Cluster.Declares(name) {
			return exit.New(exit.Input, fmt.Sprintf("%s has no node %q", via.Cluster.File, name),
				"name one of "+config.JoinNodeNames(via.Cluster.Nodes))
		}
	}
	return nil
}

// keepConnected connects to m, or sets its ConnectErr.
func keepConnected(ctx context.Context, m *reach.Machine) {
	if m.ConnectErr = m.Reach(ctx); m.ConnectErr == nil {
		m.KeepConnected()
	}
}

// reachAPI connects to the control planes, and fails unless an API server is ready. It waits for one in a cluster that
// has too few control planes to serve while one of them boots.
func reachAPI(ctx context.Context, via *reach.Reach, sink event.Sink) error {
	if err := reach.RequireCluster(ctx, via); err != nil {
		return err
	}
	for _, m := range via.Machines {
		if m.Host != nil {
			m.KeepConnected()
		}
	}
	test := func(ctx context.Context) error {
		err := via.API().CheckServing(ctx)
		if err != nil {
			return cmp.Or(reach.ConnectErrors(via), err)
		}
		return nil
	}
	if len(via.Machines) > 2 {
		return test(ctx)
	}
	return await(ctx, sink, bootTimeout(via), "an API server is ready", func(ctx context.Context) error {
		unreached := reach.ForEach(via.Machines, func(m *reach.Machine) error { return reachAgain(ctx, m) })
		if err := test(ctx); err != nil {
			return cmp.Or(unreached, err)
		}
		return nil
	})
}

// reachAgain connects to m unless it is connected. The error is [permanent] if the machine answers and refuses.
func reachAgain(ctx context.Context, m *reach.Machine) error {
	if m.Host == nil {
		keepConnected(ctx, m)
	}
	if m.ConnectErr != nil && !reach.IsUnreachable(m.ConnectErr) && ctx.Err() == nil {
		return permanent{m.ConnectErr}
	}
	return m.ConnectErr
}

// dropUnconnected leaves in via.Machines those that requests can go through.
func dropUnconnected(via *reach.Reach) {
	via.Drop(func(m *reach.Machine) bool { return m.Host == nil })
}

// requireMember returns an error unless m is connected, and Slipway has installed it.
func requireMember(via *reach.Reach, m *reach.Machine) error {
	if m.Host != nil && m.Facts.Cluster == "" {
		return exit.Unfit(m.Node.Name, "it is not part of the cluster",
			"install it first: `slipway apply`")
	}
	return m.ConnectErr
}

// waitUp waits until m answers and is not shutting down, and returns its status. It connects to m if necessary.
func waitUp(
	ctx context.Context, via *reach.Reach, m *reach.Machine, ask node.MaintenanceRequest, sink event.Sink,
) (s node.MaintenanceStatus, err error) {
	err = await(ctx, sink, bootTimeout(via), "the machine is up", func(ctx context.Context) (err error) {
		if err := reachAgain(ctx, m); err != nil {
			return err
		}
		if err := requireMember(via, m); err != nil {
			return permanent{err}
		}
		if s, err = agent.Ask(ctx, m.Agent, call.MaintenanceStatus, ask); err == nil && s.ShuttingDown {
			return errShuttingDown
		}
		return err
	})
	return s, explainSilence(via, m, err)
}

// explainSilence adds a remedy to the error of a wait for m, if that has none.
func explainSilence(via *reach.Reach, m *reach.Machine, err error) error {
	if err == nil || exit.Remedy(err) != "" {
		return err
	}
	return exit.Wrap(err).WithCode(exit.Machine).WithRemedy(remedy.BringBack +
		". --timeout allows it more time. To go on without it for now: `slipway node out " + m.Node.Name + "`")
}
