package fleet

import (
	"context"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// Clean takes Slipway off one machine, which refuses if it is another cluster's by now.
func (m *Machine) Clean(ctx context.Context, purge bool, sink event.Sink) error {
	program, err := m.Agent.BinaryPath()
	if err != nil {
		return err
	}
	cleaning := node.CleanRequest{Owner: m.expectedOwner(), Purge: purge, Binary: program}
	if m.fleet.Cluster.LoadBalancer.Kind == config.VIP {
		cleaning.Addresses = []string{m.fleet.Cluster.Endpoint.Addr().String()}
	}
	if m.fleet.BreakLock && !m.HoldsLock { // one that was skipped before may keep an operation of which nothing else is left
		facts, err := m.Agent.GatherFacts(ctx, node.FactsRequest{})
		if err != nil {
			return err
		}
		if o := facts.Operation; o != nil {
			m.Agent.Operation = func() node.Operation { return *o }
		}
	}
	if err := m.Agent.Clean(ctx, cleaning, sink); err != nil {
		return err
	}
	m.HoldsLock = false // with all else
	return nil
}

// StopGrace is how long static pods have that are stopped where etcd has no quorum or no member: an API server would spend its whole
// half minute on requests that it cannot finish, and etcd loses nothing by being killed.
const StopGrace = 5 * time.Second

// StopPods stops static pods on m, whose names are those of their programs. Converging makes their manifests again, and what they
// were lies aside on the machine. The kubelet is started anew, since it may have had no API server to hear from for long.
func (m *Machine) StopPods(ctx context.Context, sink event.Sink, names ...string) error {
	ctx, cancel := m.fleet.WithTimeout(ctx)
	defer cancel()
	return m.Agent.StopStaticPods(ctx, node.StopRequest{Pods: names, AsideDir: node.StoppedManifestsDir, RestartKubelet: true, Grace: StopGrace}, sink)
}

func RestartKubelets(ctx context.Context, f *Fleet, machines []*Machine, why string) error {
	return f.EachStage("rejoin", machines, func(m *Machine, sink event.Sink) error {
		sink.Emit(event.Event{Kind: event.Changed, Subject: string(node.KubeletUnitID), Message: "restart: " + why})
		if m.Host == nil {
			return m.notConnected()
		}
		return m.Agent.RestartKubelet(ctx)
	})
}
