package workload

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
)

// Gate holds the state of the workloads before a batch of nodes goes down. The zero Gate is always open.
type Gate struct {
	fleet  *fleet.Fleet
	record *record // nil if there is nothing to wait for
	ahead  bool    // the cluster's record is that of another batch: see [NewGateAhead]
}

// NewGate must be called before nodes are drained, restarted or rebooted, with the cluster's lock. It waits until the
// user's checks pass, measures the workloads that have pods on the nodes, and saves that in the cluster. It warns on
// f.Sink of workloads that lack pods already, and the gate excuses those pods. After an error the nodes must stay up.
//
// An earlier batch may not have passed its gate: see [Unfinished]. If nodes all belong to it, the new gate keeps its
// measurement, and NewGate waits for nothing. Otherwise NewGate first waits for the workloads of that batch.
//
// The gate is open if none of the nodes is Ready, because the change may be their repair. NewGate needs an
// administrator's API: see [SelfGate].
func NewGate(ctx context.Context, f *fleet.Fleet, nodes ...string) (*Gate, error) {
	c, earlier, err := observe(ctx, f, nodes)
	if err != nil {
		return nil, err
	}
	g := &Gate{fleet: f, record: earlier}
	if !earlier.covers(nodes) {
		if countReady(c.nodes) == 0 {
			return new(Gate), nil
		}
		if earlier != nil {
			err := f.RunStage("workloads", func(sink event.Sink) error { return g.waitWorkloads(ctx, sink) })
			if err != nil {
				return nil, err
			}
		}
		g.record = &record{Nodes: map[string]boot{}}
	}
	if len(f.Cluster.Upgrade.Checks) > 0 && !earlier.excusesChecks(c.nodes) {
		if err := runChecksStage(ctx, f); err != nil {
			return nil, err
		}
	}
	baselines, boots, broken, err := c.measure(ctx)
	if err != nil {
		return nil, err
	}
	if len(broken) > 0 && !earlier.covers(nodes) {
		fleet.Warn(f.Sink, fmt.Sprintf("broken before %s went down, and not waited for: %s",
			fleet.JoinWithAnd(nodes), summarize(broken)))
	}
	g.record.merge(baselines, boots)
	if len(g.record.Workloads) == 0 && len(f.Cluster.Upgrade.Checks) == 0 && earlier == nil {
		return new(Gate), nil
	}
	if err := g.record.save(ctx, c.client); err != nil {
		return nil, err
	}
	return g, nil
}

// Measure saves the state of the workloads on nodes in the cluster, as [NewGate] does, but waits for nothing. If an
// earlier batch has not passed its gate, nodes join it. Measure needs the cluster's lock.
func Measure(ctx context.Context, f *fleet.Fleet, nodes ...string) error {
	c, r, err := observe(ctx, f, nodes)
	if err != nil {
		return err
	}
	baselines, boots, _, err := c.measure(ctx)
	if err != nil || len(baselines) == 0 {
		return err
	}
	if r == nil {
		r = &record{Nodes: map[string]boot{}}
	}
	r.merge(baselines, boots)
	return r.save(ctx, c.client)
}

// IsOpen reports whether [Gate.Pass] has nothing to wait for.
func (g *Gate) IsOpen() bool { return g.record == nil }

// Pass must be called after the nodes are uncordoned, and after a reboot only once their Nodes show the new boot. It
// waits until every workload has as many available pods as before, at most for the fleet's timeout. Then it waits for
// the user's checks. Workloads that were scaled down or deleted meanwhile need fewer pods, or none.
//
// After an error the measurement stays in the cluster, and the next [NewGate] finds it.
func (g *Gate) Pass(ctx context.Context, sink event.Sink) error {
	if g.IsOpen() {
		return nil
	}
	if g.ahead {
		return g.waitHealthy(ctx, sink)
	}
	if len(g.fleet.Cluster.Upgrade.Checks) > 0 {
		client, err := g.fleet.AnyAPI(ctx)
		if err != nil {
			return err
		}
		g.record.Changed = time.Now().UTC().Truncate(time.Second)
		if err := g.record.save(ctx, client); err != nil {
			return err
		}
	}
	if err := g.waitHealthy(ctx, sink); err != nil {
		return err
	}
	client, err := g.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	return deleteRecord(ctx, client)
}

// waitHealthy waits for the workloads of the record, and then for the user's checks.
func (g *Gate) waitHealthy(ctx context.Context, sink event.Sink) error {
	if err := g.waitWorkloads(ctx, sink); err != nil {
		return err
	}
	return runChecks(ctx, g.fleet, sink)
}

// Unfinished returns the nodes of a batch that has not passed its gate, or nil. A run should take those first, in a
// batch of their own: their workloads may not recover before. It needs an administrator's API.
func Unfinished(ctx context.Context, f *fleet.Fleet) ([]string, error) {
	_, earlier, err := observe(ctx, f, nil)
	if earlier == nil {
		return nil, err
	}
	return earlier.names(), nil
}

// Finish looks once at the workloads of a batch that has not passed its gate, at the end of a run. It forgets the batch
// if they have recovered. Otherwise it warns, and the next [NewGate] waits for them.
func Finish(ctx context.Context, f *fleet.Fleet) error {
	c, earlier, err := observe(ctx, f, nil)
	if earlier == nil {
		return err
	}
	_, phrases, err := (&Gate{fleet: f, record: earlier}).findShort(ctx, earlier.Workloads)
	if err != nil {
		return err
	}
	if len(phrases) == 0 {
		return deleteRecord(ctx, c.client)
	}
	fleet.Warn(f.Sink, fmt.Sprintf("since %s went down, %s. The next rollout waits for that. To accept it: %s",
		fleet.JoinWithAnd(earlier.names()), summarize(phrases), acceptCommand(f)))
	return nil
}

// observe returns a census for nodes, and the cluster's record if there is one.
func observe(ctx context.Context, f *fleet.Fleet, nodes []string) (census, *record, error) {
	c, err := newCensus(ctx, f, nodes)
	if err != nil {
		return c, nil, err
	}
	earlier, err := loadRecord(ctx, f, c.client)
	return c, earlier, err
}

func newCensus(ctx context.Context, f *fleet.Fleet, nodes []string) (c census, err error) {
	c.skipped = fleet.SkipDisconnected(f)
	if c.client, err = f.AnyAPI(ctx); err == nil {
		c.nodes, err = readNodes(ctx, c.client, nodes)
	}
	return c, err
}

func countReady(nodes map[string]*corev1.Node) (ready int) {
	for _, n := range nodes {
		if kube.NotReadyReason(n) == "" {
			ready++
		}
	}
	return ready
}

// blameTime is how long after the change of a batch a failing check may be its fault.
const blameTime = 24 * time.Hour

// excusesChecks reports whether nodes may go down although the user's checks fail. They must belong to the batch of r,
// and that batch must be a possible cause: it was changed lately, or one of nodes is still out of service. It is false
// for a nil record.
func (r *record) excusesChecks(nodes map[string]*corev1.Node) bool {
	if r == nil {
		return false
	}
	excused := time.Since(r.Changed) < blameTime
	for name, n := range nodes {
		if !r.covers([]string{name}) {
			return false
		}
		excused = excused || n.Spec.Unschedulable || kube.NotReadyReason(n) != ""
	}
	return excused
}

// waitWorkloads waits until all workloads of the record have recovered at the same time.
func (g *Gate) waitWorkloads(ctx context.Context, sink event.Sink) error {
	limited, cancel := g.fleet.WithTimeout(ctx)
	defer cancel()
	var short []baseline // only those are polled, since a batch may touch hundreds
	err := wait.Wait(limited, sink, wait.Condition{
		Name: "the workloads are available as before",
		Test: func(ctx context.Context) error {
			for _, asked := range [][]baseline{short, g.record.Workloads} {
				found, phrases, err := g.findShort(ctx, asked)
				if err != nil {
					return err
				}
				if short = found; len(short) > 0 {
					return fmt.Errorf("since %s went down, %s", fleet.JoinWithAnd(g.record.names()), summarize(phrases))
				}
			}
			return nil
		},
	})
	if err == nil || ctx.Err() != nil {
		return err
	}
	return exit.Wrap(err).WithRemedy("no further node goes down until these pods are back. Repair or scale down the " +
		"workloads, and run the command again; --timeout gives them more time. To go on without them, first run: " +
		acceptCommand(g.fleet))
}

// findShort is [census.findShort] with the Nodes as they are now.
func (g *Gate) findShort(ctx context.Context, baselines []baseline) ([]baseline, []string, error) {
	if len(baselines) == 0 {
		return nil, nil, nil
	}
	c, err := newCensus(ctx, g.fleet, g.record.names())
	if err != nil {
		return nil, nil, err
	}
	c.boots = g.record.Nodes
	return c.findShort(ctx, baselines)
}

// mostPhrases is how many workloads one message names.
const mostPhrases = 10

// summarize joins the first phrases, and counts the rest.
func summarize(phrases []string) string {
	phrases = slices.Sorted(slices.Values(phrases))
	return strings.Join(sanitize.Abbreviate(phrases, mostPhrases), "; ")
}
