package upgrade

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/local/join"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// Finish ends an upgrade by hand, on a control plane, when every machine has the new version. It updates kube-proxy and the cluster's other objects, and
// all machines delete old images. Done again, it changes nothing.
func (r *Upgrade) Finish(ctx context.Context) (u Progress, err error) {
	heard, err := r.refresh(ctx)
	if err != nil {
		return u, err
	}
	if !heard {
		return u, errors.New("no API server is ready: slipway upgrade apply or node, run again on this machine, goes on with it first")
	}
	if err := r.chooseTarget(""); err != nil {
		return u, err
	}
	if r.change == nil {
		return Progress{Version: r.fleet.Cluster.Kubernetes, Finished: true}, nil
	}
	if err := r.fleet.OpenBundle(); err != nil {
		return u, err
	}
	client, err := r.fleet.AnyAPI(ctx)
	if err != nil {
		return u, err
	}
	if u, err = outdated(ctx, r.fleet, client, r.change.To); err != nil {
		return u, err
	}
	if left := append(slices.Clone(u.ControlPlanes), u.Workers...); len(left) > 0 {
		return u, exit.New(exit.Input, fmt.Sprintf("%s: not at Kubernetes %s yet", fleet.List(left), u.Version),
			"slipway upgrade node there, control planes first; a machine that is gone for good: kubectl delete node NAME")
	}
	u.Finished, u.Changed = true, true
	return u, r.finish(ctx, client)
}

// finish does the work of Finish after its checks.
func (r *Upgrade) finish(ctx context.Context, client *kube.Client) error {
	in, err := desired.Read(r.fleet, nil)
	if err != nil {
		return err
	}
	objects, err := r.allObjects(ctx, in, client)
	if err != nil {
		return err
	}
	objects = slices.DeleteFunc(objects, install.Late)
	err = r.fleet.Stage("objects", func(sink event.Sink) error {
		ctx, cancel := r.fleet.WithTimeout(ctx)
		defer cancel()
		return wait.Wait(ctx, sink, wait.Condition{Name: "the API holds the cluster's objects", Test: func(ctx context.Context) error {
			return install.PutObjects(ctx, client, in, objects)
		}})
	})
	if err != nil {
		return err
	}
	if err := install.WaitSystem(ctx, r.fleet, in); err != nil {
		return err
	}
	if err := r.deleteSparedImages(ctx, client); err != nil {
		return err
	}
	if err := record.Amend(ctx, r.fleet, client, "upgrade", record.Amendment{Kubernetes: r.change.To}); err != nil {
		return err
	}
	return r.endUpgrade(ctx, client, r.change.To)
}

// allObjects lists the cluster's objects for all nodes that it has, with those that machines need to join.
func (r *Upgrade) allObjects(ctx context.Context, in *components.Input, client *kube.Client) ([]*unstructured.Unstructured, error) {
	live, err := client.ExportNodes(ctx)
	if err != nil {
		return nil, err
	}
	c := *r.fleet.Cluster
	c.Nodes = slices.Clone(c.Nodes)
	for _, l := range live {
		if slices.ContainsFunc(c.Nodes, func(n config.Node) bool { return n.Name == l.Name }) {
			continue
		}
		n, err := join.DeclaredNode(r.fleet, l)
		if err != nil {
			return nil, err
		}
		c.Nodes = append(c.Nodes, n)
	}
	// The other machines' resolvers are unknown here, so DNS keeps forwarding, or not, as it does now.
	var resolvers []string
	kept, err := client.Typed.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, "coredns", metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return nil, fmt.Errorf("read the DNS's settings: %w", err)
	}
	if err == nil && strings.Contains(kept.Data["Corefile"], "forward ") {
		resolvers = []string{"as it was"}
	}
	in = new(*in)
	in.Cluster, in.Facts = &c, map[string]node.Facts{}
	for _, n := range c.Nodes {
		in.Facts[n.Name] = node.Facts{Resolvers: resolvers}
	}
	objects, err := in.Objects()
	if err != nil || !r.opened {
		return objects, err
	}
	joining, err := declaration.JoinObjects(in, true)
	return append(objects, joining...), err
}

// deleteSparedImages deletes old images on every machine. If one cannot be reached, it keeps them until its next change, which does no harm.
func (r *Upgrade) deleteSparedImages(ctx context.Context, client *kube.Client) error {
	names, err := client.NodeNames(ctx)
	if err != nil {
		return err
	}
	self := r.fleet.Machines[0]
	return r.fleet.Stage("settle", func(sink event.Sink) error {
		own := event.On(sink, self.Node.Name, "settle")
		var g sync.WaitGroup
		for name := range names {
			if name == self.Node.Name {
				continue
			}
			g.Go(func() {
				defer exit.OnPanic()
				if err := r.deleteImagesOn(ctx, client, name, event.On(sink, name, "settle")); err != nil {
					sink.Emit(event.Event{Kind: event.Warning, Node: name, Message: "it keeps images of the version before until its next change, which does no harm: " + err.Error()})
				}
			})
		}
		err := self.Agent.DeleteSparedImages(ctx, own)
		g.Wait()
		return err
	})
}

// deleteImagesOn deletes old images on another node, by slipway in a pod that runs once.
func (r *Upgrade) deleteImagesOn(ctx context.Context, client *kube.Client, name string, sink event.Sink) error {
	ctx, cancel := r.fleet.WithTimeout(ctx)
	defer cancel()
	program, err := r.fleet.Machines[0].Agent.BinaryPath()
	if err != nil {
		return err
	}
	_, err = join.RunOnce(ctx, client, kube.OneShot{
		Name: "slipway-settle-" + name, Node: name, Image: bundle.ImageRef("kube", r.change.To),
		Command: []string{path.Join(kube.HostMount, program), "node", "delete-images-in-pod", "--root", kube.HostMount},
	}, "it gives up the images of the version before", program, sink)
	return err
}
