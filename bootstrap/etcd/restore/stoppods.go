package restore

import (
	"context"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// stopGrace is how long a kubelet may take to end static pods. API servers finish open requests for up to half a
// minute.
const stopGrace = 45 * time.Second

// Pods are stopped in this order, each group on all machines before the next one: no member may serve old data while
// another has the new. Load balancers keep running, except on machines that are no longer part of the cluster.
var (
	clientPods   = []string{layout.APIServer, layout.ControllerManager, layout.Scheduler}
	etcdPod      = []string{"etcd"}
	balancerPods = []string{"keepalived", "haproxy"}
)

// stopStep returns the step that stops static pods on these control planes and on former machines. On former machines
// it also stops formerOnly and the kubelet, which would go on as a node that another machine may be by now.
func (r *Restore) stopStep(name, does string, planes []*fleet.Machine, pods, formerOnly []string) []plan.Step {
	machines, former := slices.Clone(planes), map[*fleet.Machine]bool{}
	for _, m := range r.fleet.Former {
		if m.Host != nil {
			machines, former[m] = append(machines, m), true
		}
	}
	return step.OnMachines(r.fleet, name, does, machines,
		func(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
			h := node.StopRequest{Pods: pods, AsideDir: "restore-" + r.journal.ID, Grace: stopGrace}
			if former[m] {
				h.Pods, h.StopKubelet = append(slices.Clone(pods), formerOnly...), true
			}
			return m.Agent.StopStaticPods(ctx, h, sink)
		})
}
