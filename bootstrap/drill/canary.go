package drill

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/drill/traffic"
	"github.com/slipway/slipway/internal/node"
)

// canary is a Deployment with a Service that the drill sends requests to.
type canary struct{ url, image string }

// dnsDeployment is the cluster's DNS. Every node has its image, so the canary uses the same one.
const dnsDeployment = "coredns"

// canaryImage returns the image of CoreDNS. Nodes have it even if the cluster file turns CoreDNS off.
func canaryImage(ctx context.Context, client *kube.Client, c *config.Cluster) (string, error) {
	if !c.NoCoreDNS {
		dns, err := client.Typed.AppsV1().Deployments(metav1.NamespaceSystem).Get(ctx, dnsDeployment, metav1.GetOptions{})
		if err != nil {
			return "", fmt.Errorf("find an image that every node has: %w", err)
		}
		return dns.Spec.Template.Spec.Containers[0].Image, nil
	}
	nodes, err := client.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: layout.ControlPlaneRole})
	if err != nil {
		return "", fmt.Errorf("find an image that every node has: %w", err)
	}
	for _, n := range nodes.Items {
		for _, image := range n.Status.Images {
			for _, name := range image.Names {
				if strings.HasPrefix(name, node.OwnRegistry+"/"+dnsDeployment+":") {
					return name, nil
				}
			}
		}
	}
	return "", errors.New("no control plane reports the image of CoreDNS, which the drill's pods run: slipway apply installs it")
}

// updateCanary is called for every event. As soon as all nodes have the new bundle's images, it gives the canary the
// new one: upgraded nodes delete the old one.
func (d *drilling) updateCanary(ctx context.Context, e event.Event) {
	if e.Stage != "images" || e.Node != "" || e.Subject != "" || e.Kind != event.Done || d.fleet.Bundle == nil {
		return
	}
	image := desired.Payload(d.fleet.Bundle.Manifest()).Images[dnsDeployment].Ref
	if image == "" || image == d.canary.image {
		return
	}
	d.watchers.Go(func() { // the sender of the event must not wait
		defer exit.OnPanic()
		client, err := d.fleet.AnyAPI(ctx)
		if err == nil {
			err = traffic.SetCanaryImage(ctx, client.Typed, image)
		}
		if err != nil {
			d.fleet.Sink.Emit(event.Event{
				Kind:    event.Warning,
				Message: "the canary keeps its old image, and may not start again on upgraded nodes: " + err.Error(),
			})
		}
	})
}

// avoidedNodes lists the nodes where the canary must not run.
func (d *drilling) avoidedNodes() []string {
	if !d.scenario.away {
		return nil
	}
	return fleet.Names(d.victims)
}

// ways lists how to reach the canary's Service: through every node that runs kube-proxy.
func (d *drilling) ways() []traffic.Route {
	var out []traffic.Route
	for _, c := range d.connections {
		if c.m.Node.Role != config.LoadBalancer {
			out = append(out, traffic.Route{Node: c.m.Node.Name, Dial: c.Dial, CheckNode: c.Open})
		}
	}
	return slices.Clip(out)
}
