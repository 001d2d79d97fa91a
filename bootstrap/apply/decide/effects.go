package decide

import (
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// Course is what the steps of a plan mean for the machines that serve.
type Course struct {
	Serving    []config.Node // clients may depend on them when the restarts begin
	Drained    [][]string    // batch by batch, without the nodes that leave
	EtcdOutage []string      // the warning that a restart of etcd stops the API, if it does
}

// Effects returns, as sentences, what the clients of the API and of the pods will notice of p. p.Restarts and p.Risks must be set.
func (in Input) Effects(p *plan.Plan, c Course) []string {
	api, others := in.apiEffects(p, c), slices.Concat(in.podEffects(p, c), in.trafficEffects(p), usersEffects(p))
	switch {
	case len(api)+len(others) == 0:
		return []string{"No interruption: the API stays up, and all pods keep running"}
	case len(api) == 0:
		api = []string{"The API stays up"}
	}
	return append(api, others...)
}

func usersEffects(p *plan.Plan) (effects []string) {
	var stopped, rolled []string
	for _, o := range p.UsersObjects() {
		switch {
		case !slices.ContainsFunc(p.Restarts, func(r plan.Program) bool { return r.Name == o.ID }):
		case stopsForUpdate(o):
			stopped = append(stopped, o.ID)
		default:
			rolled = append(rolled, o.ID)
		}
	}
	if len(stopped) > 0 {
		effects = append(effects, "These workloads are down until their new pods are ready: "+plan.Names(stopped))
	}
	if len(rolled) > 0 {
		effects = append(effects, "These workloads replace their pods step by step: "+plan.Names(rolled))
	}
	if len(p.UsersObjects()) > len(stopped)+len(rolled) || len(p.Charts) > 0 {
		effects = append(effects, "Slipway cannot tell what clients notice of the other changes in your manifests or charts")
	}
	return effects
}

// stopsForUpdate reports whether the workload o ends its last pod before it starts a new one.
func stopsForUpdate(o plan.Object) bool {
	var workload appsv1.Deployment                 // a StatefulSet has its replicas in the same place
	_ = yaml.Unmarshal([]byte(o.After), &workload) // the plan has written it
	isSingle := strings.HasPrefix(o.ID, "StatefulSet ") && ptr.Deref(workload.Spec.Replicas, 1) == 1
	return isSingle || workload.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType
}

func (in Input) apiEffects(p *plan.Plan, c Course) []string {
	const outage = "The API has an outage: "
	serving := config.Cluster{Nodes: c.Serving, LoadBalancer: in.File.LoadBalancer}
	servers, balancers := p.Restarting(layout.APIServer), p.Restarting("haproxy", "keepalived")
	losesServer := slices.ContainsFunc(p.Nodes, func(n plan.Node) bool {
		return n.Removed && !n.Unreachable && n.Role != string(config.Worker)
	})
	switch {
	case in.Outage != nil:
		return []string{outage + "no server answers now. It ends when the control planes have started"}
	case in.Members.Survivor != "":
		return []string{outage + "etcd is rebuilt from one member"}
	case len(c.EtcdOutage) > 0:
		return c.EtcdOutage
	case len(servers) > 0 && len(serving.ControlPlanes()) == 1:
		return []string{outage + "its only server restarts. That stops no pod"}
	case len(balancers) > 0 && (len(serving.LoadBalancers()) == 1 || len(in.File.LoadBalancers()) == 1): // the others may have left by then
		return []string{outage + "its only load balancer restarts. That stops no pod"}
	case len(servers)+len(balancers) == 0 && !losesServer:
		if len(p.Restarting("etcd")) > 0 {
			return []string{"The API stays up. It may answer slowly for a moment when a member of etcd restarts"}
		}
		return nil
	case in.File.LoadBalancer.Kind == config.External:
		return []string{"The API stays up if your load balancer checks /readyz. Watches and exec sessions are cut, and must reconnect"}
	}
	return []string{"The API stays up. Watches and exec sessions are cut, and must reconnect"}
}

func (in Input) podEffects(p *plan.Plan, c Course) (effects []string) {
	drained, largest := slices.Concat(c.Drained...), 0
	for _, batch := range c.Drained {
		largest = max(largest, len(batch))
	}
	if len(drained) > 0 {
		pace := ""
		switch {
		case len(c.Drained) > 1 && largest == 1:
			pace = ", one node at a time"
		case len(c.Drained) > 1:
			pace = fmt.Sprintf(", up to %d nodes at a time", largest)
		}
		effects = append(effects, fmt.Sprintf("Pods are evicted from %s%s. They start again where there is room", plan.Names(drained), pace))
	}
	var leaving []string
	for _, n := range p.Nodes {
		if n.Removed && n.Role != string(config.LoadBalancer) {
			leaving = append(leaving, n.Name)
		}
	}
	if len(leaving) > 0 {
		effects = append(effects, fmt.Sprintf("Pods leave %s for good. They start again where there is room", plan.Names(leaving)))
	}
	if len(in.Moved) > 0 {
		effects = append(effects, "Pods are out of reach until their nodes have their new addresses: "+plan.Names(in.Moved))
	}
	undrained := slices.DeleteFunc(p.Restarting("kubelet", "containerd"), func(name string) bool {
		return slices.Contains(drained, name) || slices.Contains(in.Moved, name)
	})
	if len(undrained) > 0 {
		effects = append(effects, fmt.Sprintf("Pods keep running on %s. Streams of their logs and exec sessions are cut", plan.Names(undrained)))
	}
	if len(p.Restarting(layout.ControllerManager, layout.Scheduler)) > 0 && len(p.Restarting(layout.APIServer)) == 0 {
		effects = append(effects, "New pods may wait for some seconds, while the scheduler or the controller manager restarts")
	}
	return effects
}

func (in Input) trafficEffects(p *plan.Plan) (effects []string) {
	replaces := func(workloads ...string) bool {
		return slices.ContainsFunc(p.Restarts, func(r plan.Program) bool {
			_, name, _ := strings.Cut(r.Name, "/")
			return slices.Contains(workloads, name) && slices.ContainsFunc(p.Objects, func(o plan.Object) bool { return o.ID == r.Name })
		})
	}
	endsConnections := slices.ContainsFunc(p.Risks, func(r plan.Risk) bool {
		return slices.Contains([]plan.RiskName{plan.ChangeNetwork, plan.ChangePolicies, plan.ClosePorts}, r.Name)
	})
	switch {
	case endsConnections || in.TakingOver:
		effects = append(effects, "The network or its rules change, so connections to pods may be cut")
	case replaces("kube-proxy", "slipway-network", "coredns"):
		effects = append(effects, "Services, DNS and connections between pods keep working")
	}
	if replaces("speaker") {
		effects = append(effects, "LoadBalancer addresses may not answer for some seconds, while their speaker is replaced")
	}
	if replaces("metrics-server") {
		effects = append(effects, "Autoscalers may lack metrics for a minute")
	}
	if slices.ContainsFunc(p.Risks, func(r plan.Risk) bool { return r.Name == plan.DeleteObjects }) {
		effects = append(effects, "What the deleted objects provide ends")
	}
	return effects
}
