package rollout

import (
	"context"
	"errors"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/kube"
)

// rollWorkers changes workers: those with nothing to lose all at once, the others in batches.
func (r *Rollout) rollWorkers(ctx context.Context, workers []*fleet.Machine) error {
	if len(workers) == 0 {
		return nil
	}
	registered, err := fleet.Registered(ctx, r.Fleet)
	if err != nil {
		return err
	}
	var free, busy []*fleet.Machine
	for _, m := range workers {
		if registered[m.Node.Name] && install.Disruptive(m.Changes) {
			busy = append(busy, m)
		} else {
			free = append(free, m)
		}
	}
	err = r.EachStage("machines", free, func(m *fleet.Machine, sink event.Sink) error { return m.Agent.Converge(ctx, m.State, sink) })
	if err != nil {
		return err
	}
	if err := uncordonOthers(ctx, r, busy); err != nil {
		return err
	}
	for batch := range batches(r.Fleet, busy) {
		fleet.SkipLost(r.Fleet)
		skips := r.SkipsWorkers
		r.SkipsWorkers = false // if one dies of its change, the others must not get it
		err := r.EachStage("workers", batch, func(m *fleet.Machine, sink event.Sink) error { return r.RollWorker(ctx, m, sink) })
		if r.SkipsWorkers = skips; err != nil {
			return err
		}
	}
	return nil
}

// uncordonOthers uncordons the workers that an interrupted change of version has left cordoned, except for the first batch
// of workers. Otherwise more than one batch would be unavailable, and the pods of that batch might have nowhere to go.
func uncordonOthers(ctx context.Context, r *Rollout, workers []*fleet.Machine) error {
	if r.Change == nil {
		return nil
	}
	client, err := r.AnyAPI(ctx)
	if err != nil {
		return err
	}
	first := min(r.Cluster.Upgrade.Batch(len(r.Cluster.Workers())), len(workers))
	return client.UncordonExcept(ctx, fleet.Names(workers[:first])...)
}

// batches are workers that may be away at once.
func batches(f *fleet.Fleet, workers []*fleet.Machine) func(func([]*fleet.Machine) bool) {
	size := f.Cluster.Upgrade.Batch(len(f.Cluster.Workers()))
	return func(yield func([]*fleet.Machine) bool) {
		for len(workers) > 0 {
			n := min(size, len(workers))
			if !yield(workers[:n]) {
				return
			}
			workers = workers[n:]
		}
	}
}

// RollWorker takes one worker to its new State, or back to what it was. For another version its pods leave it first: a kubelet
// of another minor version may not take over the pods of the one before.
// https://kubernetes.io/releases/version-skew-policy/#kubelet
func (r *Rollout) RollWorker(ctx context.Context, m *fleet.Machine, sink event.Sink) (err error) {
	client, err := r.AnyAPI(ctx)
	if err != nil {
		return err
	}
	gate, err := newGate(ctx, r, m, sink)
	if err != nil {
		return err
	}
	if r.Change != nil && install.Disturbing(m.Changes) {
		if err := client.Cordon(ctx, m.Node.Name); err != nil {
			return err
		}
		if err := drain(ctx, r.Fleet, client, m.Node.Name, sink); err != nil {
			return errors.Join(err, client.Uncordon(context.WithoutCancel(ctx), m.Node.Name))
		}
	}
	err = m.Agent.Converge(ctx, install.Part(m.State), sink)
	if err == nil {
		err = gate.Pass(ctx, r.Change == nil, sink)
	}
	err = conclude(ctx, r.Fleet, m, sink, err)
	if ctx.Err() != nil { // whoever goes on finds it cordoned, and ends that
		return err
	}
	if failed, ok := errors.AsType[*RolloutError](err); ok && !failed.PutBack() { // it is broken, and must take no pods
		return err
	}
	return errors.Join(err, client.Uncordon(ctx, m.Node.Name))
}

// drain takes pods off a worker, by the rights that this run has.
func drain(ctx context.Context, f *fleet.Fleet, client *kube.Client, name string, sink event.Sink) error {
	if f.KubeletAPI == nil {
		return client.Drain(ctx, name, f.Cluster.Upgrade.DrainTimeout)
	}
	return client.DrainSelf(ctx, name, f.Cluster.Upgrade.DrainTimeout, func(left []string) {
		sink.Emit(event.Event{Kind: event.Waiting, Subject: "drain", Message: fmt.Sprintf("%d pods are still here, such as %s", len(left), left[0])})
	})
}
