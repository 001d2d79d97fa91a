package join

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// updateBalancers points the load balancers of all other nodes at the control planes in f.Cluster. It updates one node
// at a time and waits for each, because two keepalived that do not list each other would both take the virtual IP.
// Each update runs in a pod, because this machine has no other access to the node.
func updateBalancers(ctx context.Context, f *fleet.Fleet, api *kube.Client, this *fleet.Machine, sink event.Sink) error {
	toUpdate, err := balancerNodes(ctx, f, api)
	if err != nil {
		return err
	}
	versions, err := api.KubeletVersions(ctx)
	if err != nil {
		return err
	}
	for _, name := range toUpdate {
		if name == this.Node.Name {
			continue
		}
		if err := updateBalancer(ctx, f, api, name, versions[name], sink); err != nil {
			return fleet.NodeError(name, err)
		}
	}
	return nil
}

// balancerNodes lists the nodes whose load balancer must be updated. With a virtual IP, these are all nodes that can
// hold it, even those that are down. With node-local load balancers, these are all Ready nodes.
func balancerNodes(ctx context.Context, f *fleet.Fleet, api *kube.Client) (toUpdate []string, err error) {
	nodes, err := api.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	holders := map[string]bool{}
	for _, n := range f.Cluster.LoadBalancers() {
		holders[n.Name] = true
	}
	for _, n := range nodes.Items {
		switch local := f.Cluster.LoadBalancer.Kind == config.NodeLocal; {
		case local && kube.NotReadyReason(&n) != "":
			f.Sink.Emit(event.Event{Kind: event.Warning, Node: n.Name,
				Message: "it is not Ready, so its balancer is not told of the control planes; it is when the next joins or leaves"})
		case local, holders[n.Name]:
			toUpdate = append(toUpdate, n.Name)
		}
	}
	return toUpdate, nil
}

// updateBalancer runs slipway on one node, from the image that the node has, and waits until its load balancer runs
// with the new settings.
func updateBalancer(
	ctx context.Context, f *fleet.Fleet, api *kube.Client, name, version string, sink event.Sink,
) error {
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	once := kube.OneShot{
		Name: "slipway-balancer-" + name, Node: name, Image: bundle.ImageRef("kube", version),
		Command: []string{"node", "balancer", name, "--root", kube.HostMount},
		Env:     map[string]string{DeclarationVariable: string(config.Write(f.Cluster))},
	}
	output, err := RunOnce(ctx, api, f.Binaries, once, "its balancer is told of the control planes", sink)
	if errors.Is(err, kube.ErrRunning) {
		return fmt.Errorf("%w; a control plane that does not answer must come back, or leave by slipway reset, or, if it is gone for good, be taken out by slipway etcd remove, before others join or leave", err)
	}
	if err != nil {
		return err
	}
	wanted := map[string]string{}
	if err := json.Unmarshal([]byte(output), &wanted); err != nil {
		return fmt.Errorf("pod %s left no answer that can be read: %w", once.Name, err)
	}
	var running []wait.Condition
	for _, pod := range slices.Sorted(maps.Keys(wanted)) {
		running = append(running, wait.Condition{Name: pod + " runs with all control planes", Node: name,
			Test: func(ctx context.Context) error {
				return api.CheckMirrorPod(ctx, pod, name, components.InputsAnnotation, wanted[pod])
			}})
	}
	if err := wait.Wait(ctx, sink, running...); err != nil {
		return err
	}
	// The address has moved, or was away while the balancer restarted: it must be back before the next one restarts.
	if e := f.EndpointCondition(); e != nil {
		return wait.Wait(ctx, sink, *e)
	}
	return nil
}
