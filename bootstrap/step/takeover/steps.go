package takeover

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/kubeadm"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
)

// BeginStep returns the step that starts or continues a takeover. It saves the objects that will be replaced, claims
// the control planes, and lets Slipway's API servers access all kubelets.
func BeginStep(via *reach.Reach, in *components.Input) []plan.Step {
	return step.New("take-over", "kubeadm's objects are saved in the state directory",
		func(ctx context.Context) error { return begin(ctx, via, in) }, reach.Names(via.ControlPlanes())...)
}

func begin(ctx context.Context, via *reach.Reach, in *components.Input) error {
	announce(via)
	if err := reach.ForEach(via.ControlPlanes(), func(m *reach.Machine) error { return restoreEtcd(ctx, m) }); err != nil {
		return err
	}
	// After an interruption, the only API server may still be restarting.
	if err := install.WaitStage(ctx, via, "take-over",
		wait.Condition{Name: "an API server is ready", Test: via.API().CheckServing}); err != nil {
		return exit.Wrap(err).WithRemedy(remedy.CheckPeers)
	}
	client := via.API()
	objects, err := in.Objects()
	if err != nil {
		return err
	}
	if !via.Dir.State().Unfinished.Takeover {
		was, err := client.ListForeign(ctx, slices.Concat(objects, in.RetiredObjects()))
		if err != nil {
			return err
		}
		gone, err := kubeadm.FindLeftovers(ctx, client, via.Cluster.Network)
		if err != nil {
			return err
		}
		if err := saveReplaced(via, append(was, gone.Objects()...)); err != nil {
			return err
		}
	}
	if err := SaveBegun(via); err != nil {
		return err
	}
	if err := Claim(ctx, via); err != nil {
		return err
	}
	access := slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool {
		return o.GetKind() != "ClusterRoleBinding" || o.GetName() != components.KubeletClientBinding
	})
	return client.Apply(ctx, access)
}

// SaveBegun notes in the state directory that a takeover is unfinished. Its cluster has served, so no empty one may
// take its place.
func SaveBegun(via *reach.Reach) error {
	return via.Dir.Update(func(s *statedir.State) {
		s.Unfinished.Takeover, s.Served = true, cmp.Or(s.Served, time.Now().UTC().Truncate(time.Second))
	})
}

// Claim makes kubeadm's control planes machines of this cluster, and gives them etcd's tools. It changes nothing that runs.
// It needs their desired states.
func Claim(ctx context.Context, via *reach.Reach) error {
	planes := slices.DeleteFunc(via.ControlPlanes(), func(m *reach.Machine) bool { return !m.FromKubeadm })
	return via.RunParallelStage("take-over", planes, func(m *reach.Machine, sink event.Sink) error {
		if err := m.Deliver(ctx, etcdTools(m.State), sink); err != nil {
			return err
		}
		return m.ReadOwner(ctx)
	})
}

// etcdTools returns a partial state with only the tools of etcd in s. It needs no containerd, because that of kubeadm
// cannot take Slipway's images.
func etcdTools(s node.State) node.State {
	layers := map[string][]node.Blob{}
	var tools []node.Resource
	for _, r := range s.Resources {
		if r.Image != nil {
			layers[r.Image.Ref] = slices.DeleteFunc(slices.Clone(r.Image.Blobs), func(b node.Blob) bool { return b.MediaType != ocispec.MediaTypeImageLayerZstd })
		}
		if !install.IsEtcdTool(r) {
			continue
		}
		tool := *r.Binary
		if in := tool.In; in != nil {
			tool.In = &node.ImageFile{Ref: in.Ref, Path: in.Path, Layers: layers[in.Ref]}
		}
		tools = append(tools, node.Resource{Binary: &tool})
	}
	s.Resources = tools
	return install.Partial(s)
}

// replacedFile is the file in the state directory that keeps kubeadm's objects for the operator. Slipway never reads it.
const replacedFile = "kubeadm-objects.json"

// saveReplaced writes objects to [replacedFile] as a List. None of them is secret.
func saveReplaced(via *reach.Reach, objects []*unstructured.Unstructured) error {
	text, err := json.MarshalIndent(map[string]any{"apiVersion": "v1", "kind": "List", "items": objects}, "", "  ")
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(via.Dir.Path(), replacedFile), text, 0o600)
}

// restoreEtcd restores the manifest of m's etcd if a takeover was interrupted while etcd's data changed its owner. The
// manifest is kubeadm's, which runs etcd as root: root can read the data in either state. So does Kubespray's service.
func restoreEtcd(ctx context.Context, m *reach.Machine) error {
	if m.Host == nil {
		return cmp.Or(m.ConnectErr, errors.New("there is no connection to the machine"))
	}
	return agent.Do(ctx, m.Agent, call.RestoreEtcdManifest, call.None{})
}

// MachineSteps returns the steps that take over machines and the objects in the API. The control planes in idle
// do not serve. joins are the steps for the control planes that join etcd, one for each.
//
// Workers come first, one at a time: old and new API servers trust the kubelets' new certificates, but new API
// servers do not trust the old ones. Load balancers follow, and then the control planes, one at a time.
func MachineSteps(roll *rollout.Rollout, in *components.Input, machines, idle []*reach.Machine, joins []plan.Step) []plan.Step {
	via := roll.Via
	var joining []string
	early := 0 // the old pod network can leave a node only after it has joined, and a new machine has only Slipway's
	for i, s := range joins {
		joining = append(joining, s.Nodes...)
		if via.Observed(s.Nodes[0]).Facts.Cluster != "" {
			early = i + 1
		}
	}
	var workers, planes, added []plan.Step
	var balancers []*reach.Machine
	one := func(m *reach.Machine) []plan.Step {
		does, drain := "taken over; "+node.DescribeRestarts(m.Changes), roll.DrainOf(m)
		if drain != disruption.NoDrain {
			does = "drained; " + does
		}
		steps := step.OnMachines(via, "machines", does, []*reach.Machine{m}, func(ctx context.Context, m *reach.Machine, sink event.Sink) error {
			return takeOver(ctx, roll, &disruption.Disruption{Via: via, Machine: m, Drain: drain, Joining: joining}, sink)
		})
		if change := steps[0].Run; drain != disruption.NoDrain {
			steps[0].Run = func(ctx context.Context) error { return roll.Gated(ctx, m, change) }
		}
		return steps
	}
	for _, m := range machines {
		switch {
		case slices.Contains(joining, m.Node.Name):
		case m.Node.Role == config.Worker && !m.FromKubeadm && m.Facts.Cluster == "": // it has only Slipway's pod network
			added = append(added, one(m)...)
		case m.Node.Role == config.Worker:
			workers = append(workers, one(m)...)
		case m.Node.Role == config.LoadBalancer:
			balancers = append(balancers, m)
		case !slices.Contains(idle, m):
			planes = append(planes, one(m)...)
		default: // repair one that was interrupted before the next one stops
			planes = append(one(m), planes...)
		}
	}
	return slices.Concat(
		workers,
		step.If(len(balancers) > 0, step.New("machines", "installed",
			func(ctx context.Context) error { return install.Converge(ctx, via, balancers) }, reach.Names(balancers)...)),
		planes,
		step.If(len(joins) > 0, (&rollout.Rollout{Via: via, Joining: joining}).DowngradedStep()),
		joins[:early],
		step.New("take-over", "kubeadm's objects become Slipway's", func(ctx context.Context) error {
			return adoptObjects(ctx, via, in)
		}),
		install.ObjectsStep(via, in, joining...),
		added,
		joins[early:],
	)
}

// takeOver takes over the machine of d, and waits until its pods are as healthy as before. Otherwise the only API server could stop
// while a kubelet still probes them, and their Services would have no endpoints until it is back.
func takeOver(ctx context.Context, roll *rollout.Rollout, d *disruption.Disruption, sink event.Sink) error {
	via, m := d.Via, d.Machine
	if m.FromKubeadm && (m.Node.Role == config.Worker || m.IsServing(ctx)) {
		if err := waitTakenOver(ctx, via, sink); err != nil {
			return err
		}
	}
	d.Stops, d.Do = disruption.Kubelet, func(ctx context.Context) error { return m.Converge(ctx, m.State, sink) }
	if m.Node.Role == config.ControlPlane {
		if m.IsServing(ctx) { // otherwise this is its repair
			d.Stops |= disruption.Etcd
		}
		d.Do = func(ctx context.Context) error {
			if err := replaceEtcd(ctx, roll, m, sink); err != nil {
				return err
			}
			return convergeControlPlane(ctx, via, m, sink)
		}
	}
	return d.Run(ctx, sink)
}

// waitTakenOver waits until the nodes that an earlier run has taken over are Ready. A takeover cannot be reverted, so
// without this each new run would break one more node. A new worker may still lack its pod network.
func waitTakenOver(ctx context.Context, via *reach.Reach, sink event.Sink) error {
	var conditions []wait.Condition
	for _, m := range via.WithRole(config.ControlPlane, config.Worker) {
		if m.Facts.Cluster == "" || len(m.Changes) > 0 {
			continue
		}
		conditions = append(conditions, wait.Condition{Name: "it is Ready since its takeover", Node: m.Node.Name,
			Test: func(ctx context.Context) error {
				if err := m.CheckNodeReady(ctx); err != nil && !kube.IsNetworkNotReady(err.Error()) {
					return err
				}
				return nil
			}})
	}
	ctx, cancel := via.WithTimeout(ctx)
	defer cancel()
	if err := wait.Wait(ctx, sink, conditions...); err != nil {
		return exit.Wrap(err).WithRemedy("repair that node or its settings first: `slipway doctor` shows why. Then apply again")
	}
	return nil
}

// convergeControlPlane takes over m, and waits until it is ready. The static pods change first, under the kubelet that
// runs. A kubelet that starts while etcd is down waits for its API server, and that waits for etcd.
func convergeControlPlane(ctx context.Context, via *reach.Reach, m *reach.Machine, sink event.Sink) error {
	for _, state := range []node.State{install.WithoutKubelet(m.State), m.State} {
		if err := m.Converge(ctx, state, sink); err != nil {
			return err
		}
		if err := install.WaitControlPlane(ctx, m, via.WaitTimeout(), sink); err != nil {
			return err
		}
	}
	return nil
}

// adoptObjects makes Slipway the owner of the objects that kubeadm created and Slipway also has. It deletes the old
// agent of the pod network; what that has set up on the machines stays, and Slipway's agent uses it.
func adoptObjects(ctx context.Context, via *reach.Reach, in *components.Input) error {
	return via.RunStage("take-over", func(sink event.Sink) error {
		client := via.API()
		objects, err := in.Objects()
		if err != nil {
			return err
		}
		if err := client.TakeOwnership(ctx, objects); err != nil {
			return err
		}
		gone, err := kubeadm.FindLeftovers(ctx, client, via.Cluster.Network)
		if err != nil {
			return err
		}
		ctx, cancel := via.WithTimeout(ctx)
		defer cancel()
		var conditions []wait.Condition
		for _, g := range gone {
			if g.Kind != "DaemonSet" {
				continue
			}
			conditions = append(conditions, wait.Condition{Name: g.ID() + " is gone", Test: func(ctx context.Context) error {
				return client.DeleteDaemonSet(ctx, g.Namespace, g.Name)
			}})
		}
		return wait.Wait(ctx, sink, conditions...)
	})
}

// FinishSteps returns the steps that must wait until Slipway manages all machines and objects. New pods get their
// network from slipway-network. Secrets are encrypted, which the old API servers could not have read. Last, kubeadm's
// ConfigMap is deleted, so that kubeadm no longer manages the cluster.
func FinishSteps(via *reach.Reach, in *components.Input) []plan.Step {
	return slices.Concat(
		step.If(via.Cluster.Network.HasOwnPlugin(),
			step.OnMachines(via, "network", "new pods get their network from slipway-network",
				via.WithRole(config.ControlPlane, config.Worker),
				func(ctx context.Context, m *reach.Machine, sink event.Sink) error {
					return agent.Run(ctx, m.Agent, call.AdoptNetwork, call.None{}, sink)
				})),
		step.New("encryption", "API servers begin to encrypt Secrets, one at a time", func(ctx context.Context) error {
			if err := encryptSecrets(ctx, via, in.Members); err != nil {
				return fmt.Errorf("seal Secrets: %w", err)
			}
			return nil
		}, reach.Names(via.ControlPlanes())...),
		install.StopWaitingStep(via),
		step.New("take-over", "kubeadm's ConfigMap is deleted", func(ctx context.Context) error {
			return finish(ctx, via, in)
		}),
	)
}

func finish(ctx context.Context, via *reach.Reach, in *components.Input) error {
	if err := via.API().DeleteConfigMap(ctx, metav1.NamespaceSystem, kubeadm.ConfigName); err != nil {
		return err
	}
	if err := via.Dir.Update(func(s *statedir.State) { s.Unfinished.Takeover = false }); err != nil {
		return err
	}
	return install.WaitReady(ctx, via, in, "")
}

// encryptSecrets converges the control planes once more, now with encryption of Secrets.
func encryptSecrets(ctx context.Context, via *reach.Reach, entries map[string]components.EtcdEntry) error {
	planes := via.ControlPlanes()
	err := reach.ForEach(planes, func(m *reach.Machine) error {
		return cmp.Or(m.GatherFacts(ctx), m.LookForKubeadm(ctx))
	})
	if err != nil {
		return err
	}
	in, err := desired.Read(ctx, via, entries)
	if err != nil {
		return err
	}
	in.TakingOver = true
	if err := reach.ForEach(planes, func(m *reach.Machine) error { return desired.Compare(ctx, in, m) }); err != nil {
		return err
	}
	converge := func(m *reach.Machine, sink event.Sink) error {
		d := &disruption.Disruption{Via: via, Machine: m,
			Do: func(ctx context.Context) error { return convergeControlPlane(ctx, via, m, sink) }}
		return d.Run(ctx, sink)
	}
	for _, m := range reach.WithChanges(planes) {
		if err := via.RunParallelStage("machines", []*reach.Machine{m}, converge); err != nil {
			return err
		}
	}
	return nil
}
