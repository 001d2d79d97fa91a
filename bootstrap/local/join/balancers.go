package join

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// DeclarationVariable is the environment variable that hands the declaration to slipway in a pod. It holds no secret.
const DeclarationVariable = "SLIPWAY_DECLARATION"

// updateBalancers makes the load balancers on all nodes except this machine use the control planes in f.Cluster. It updates one node after the other
// and waits for each: two keepalived that do not know each other would both take the shared address. Each node is updated by slipway in a
// pod that runs once, because this machine has no other access to it.
func updateBalancers(ctx context.Context, f *fleet.Fleet, api *kube.Client, this *fleet.Machine, sink event.Sink) error {
	program, err := this.Agent.BinaryPath()
	if err != nil {
		return err
	}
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
		if err := updateBalancer(ctx, f, api, name, versions[name], program, sink); err != nil {
			return fleet.NodeError(name, err)
		}
	}
	return nil
}

// balancerNodes lists the nodes whose load balancer must be updated. With a shared address, these are all nodes that can hold it, also those that do not
// answer now. With a balancer on every node, one that is not Ready is left out: it may know too few control planes for a while.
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
			f.Sink.Emit(event.Event{Kind: event.Warning, Node: n.Name, Message: "it is not Ready, so its balancer is not told of the control planes; it is when the next joins or leaves"})
		case local, holders[n.Name]:
			toUpdate = append(toUpdate, n.Name)
		}
	}
	return toUpdate, nil
}

// updateBalancer runs slipway on one node, from the image that the node has, and waits until its load balancer runs with the new settings.
func updateBalancer(ctx context.Context, f *fleet.Fleet, api *kube.Client, name, version, program string, sink event.Sink) error {
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	once := kube.OneShot{
		Name: "slipway-balancer-" + name, Node: name, Image: bundle.ImageRef("kube", version),
		Command: []string{path.Join(kube.HostMount, program), "node", "balancer", name, "--root", kube.HostMount},
		Env:     map[string]string{DeclarationVariable: string(config.Write(f.Cluster))},
	}
	said, err := RunOnce(ctx, api, once, "its balancer is told of the control planes", program, sink)
	if errors.Is(err, kube.ErrRunning) {
		return fmt.Errorf("%w; a control plane that does not answer must come back, or leave by slipway reset, or, if it is gone for good, be taken out by slipway etcd remove, before others join or leave", err)
	}
	if err != nil {
		return err
	}
	wanted := map[string]string{}
	if err := json.Unmarshal([]byte(said), &wanted); err != nil {
		return fmt.Errorf("pod %s left no answer that can be read: %w", once.Name, err)
	}
	var running []wait.Condition
	for _, pod := range slices.Sorted(maps.Keys(wanted)) {
		running = append(running, wait.Condition{Name: pod + " runs with all control planes", Node: name, Test: func(ctx context.Context) error {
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

// BalancerSeen is what a machine knows of its own load balancer.
type BalancerSeen struct {
	Cluster   string            // ID
	CA        []byte            // the cluster's authority
	Manifest  []byte            // of HAProxy
	Images    map[string]string // digests by reference
	Addresses map[string]string // interfaces by address
}

// BalancerPaths are the files whose contents BalancerSeen needs.
func BalancerPaths() (ca, manifest string) {
	for _, a := range pki.Authorities() {
		if a.Name == pki.KubernetesCA {
			ca = a.Path + ".crt"
		}
	}
	return ca, fleet.BalancerManifest
}

// Balancer is the State of the named node's load balancer alone, as declared, with the image that it runs now. marks are the annotations by which its
// static pods show that they run with the new settings.
func Balancer(declared []byte, name string, seen BalancerSeen) (s node.State, marks map[string]string, err error) {
	c, err := declaration.ReadStored(DeclarationVariable, declared, "")
	if err != nil {
		return s, nil, err
	}
	certs, err := pki.FromCACertificate(seen.CA)
	if err != nil {
		return s, nil, err
	}
	if err := certs.SetClusterID(seen.Cluster); err != nil {
		return s, nil, err
	}
	now, err := fleet.Container(map[string][]byte{fleet.BalancerManifest: seen.Manifest}, fleet.BalancerManifest)
	if err != nil {
		return s, nil, err
	}
	digest, there := seen.Images[now.Image]
	if !there {
		return s, nil, fmt.Errorf("containerd does not hold the image %s of %s", now.Image, fleet.BalancerManifest)
	}
	in := components.Input{
		Cluster: c, Certs: certs, Facts: map[string]node.Facts{name: {Addresses: seen.Addresses}},
		Payload: components.Payload{Images: map[string]node.Image{"loadbalancer": {Ref: now.Image, Manifest: node.Blob{Digest: digest}}}},
	}
	n := config.Node{Name: name, Role: config.Worker} // one that joined is not in the declaration
	for _, declared := range c.Nodes {
		if declared.Name == name {
			n = declared
		}
	}
	if s, err = in.BalancerState(n); err != nil {
		return s, nil, err
	}
	if marks, err = fleet.StaticPods(s); err != nil {
		return s, nil, err
	}
	return s, marks, nil
}

// KeepGrown saves the new declaration on the machine of the named node, if slipway init or join made it. A worker that joined stays in its own copy.
func KeepGrown(declared []byte, name string) error {
	before, err := declaration.OwnCluster()
	if errors.Is(err, fs.ErrNotExist) {
		return nil // slipway apply made it
	}
	if err != nil {
		return err
	}
	c, err := declaration.ReadStored(DeclarationVariable, declared, "")
	if err != nil {
		return err
	}
	called := func(n config.Node) bool { return n.Name == name }
	if at := slices.IndexFunc(before.Nodes, called); at >= 0 && !slices.ContainsFunc(c.Nodes, called) {
		c.Nodes = append(c.Nodes, before.Nodes[at])
	}
	_, err = declaration.Save(declaration.File, c, "")
	return err
}
