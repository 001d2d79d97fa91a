package workload

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// ZoneLosses returns what the loss of each zone would take, sorted by zone. It returns nothing unless the nodes are in
// at least two zones. A node's zone comes from c, or else from its Node among registered.
//
// If c is nil, etcd and the endpoint are left out. If client is nil, the workloads are. ZoneLosses changes nothing.
func ZoneLosses(ctx context.Context, client *kube.Client, c *config.Cluster, registered []corev1.Node) ([]check.ZoneLoss, error) {
	zones := findZones(c, registered)
	var losses []check.ZoneLoss
	for _, zone := range slices.Compact(slices.Sorted(maps.Values(zones))) {
		losses = append(losses, check.ZoneLoss{Zone: zone})
	}
	if len(losses) < 2 {
		return nil, nil
	}
	var confined map[workload]placement
	if client != nil {
		var err error
		if confined, err = findConfined(ctx, client, zones); err != nil {
			return nil, err
		}
	}
	for i := range losses {
		loss := &losses[i]
		if c != nil {
			loss.Quorum, loss.Endpoint = zones.takesQuorum(c, loss.Zone), zones.takesEndpoint(c, loss.Zone)
		}
		for w, p := range confined {
			switch {
			case p.zone != loss.Zone:
			case p.isDNS:
				loss.DNS = true
			case p.tied == len(p.pods):
				loss.Tied = append(loss.Tied, w.String())
			default:
				loss.Movable = append(loss.Movable, w.String())
			}
		}
		slices.Sort(loss.Tied)
		slices.Sort(loss.Movable)
		loss.Zone = sanitize.Line(loss.Zone)
	}
	return losses, nil
}

// zoneMap has the zone of each node that has one, by the node's name.
type zoneMap map[string]string

func findZones(c *config.Cluster, registered []corev1.Node) zoneMap {
	zones := zoneMap{}
	for _, n := range registered {
		zones[n.Name] = n.Labels[corev1.LabelTopologyZone]
	}
	if c != nil {
		for _, n := range c.Nodes {
			if zone := n.Labels[corev1.LabelTopologyZone]; zone != "" {
				zones[n.Name] = zone
			}
		}
	}
	maps.DeleteFunc(zones, func(_, zone string) bool { return zone == "" })
	return zones
}

// outside returns how many of nodes are not in zone.
func (z zoneMap) outside(zone string, nodes []config.Node) int {
	return len(slices.DeleteFunc(slices.Clone(nodes), func(n config.Node) bool { return z[n.Name] == zone }))
}

func (z zoneMap) takesQuorum(c *config.Cluster, zone string) bool {
	return !status.NewMajority(len(c.ControlPlanes()), z.outside(zone, c.ControlPlanes())).HasQuorum()
}

// takesEndpoint reports whether zone has all machines that can hold the endpoint's address, or all API servers.
func (z zoneMap) takesEndpoint(c *config.Cluster, zone string) bool {
	holders := c.LoadBalancers()
	if len(holders) == 0 {
		holders = slices.DeleteFunc(c.ControlPlanes(), func(n config.Node) bool { return n.Address != c.Endpoint.Addr() })
	}
	return len(holders) > 0 && z.outside(zone, holders) == 0 || z.outside(zone, c.ControlPlanes()) == 0
}

// placement is where the Ready pods of one workload are.
type placement struct {
	zone  string       // of all pods; "" if there is no such zone
	pods  []corev1.Pod // with only what LocalVolumePods reads
	tied  int          // how many of them have a local volume
	isDNS bool
}

// findConfined returns the workloads whose Ready pods are all in one zone. It leaves out DaemonSets.
func findConfined(ctx context.Context, client *kube.Client, zones zoneMap) (map[workload]placement, error) {
	all := map[workload]placement{}
	err := eachPod(ctx, client, metav1.NamespaceAll, metav1.ListOptions{}, func(pod *corev1.Pod) {
		w, ok := controllerOf(pod)
		if !ok || !isReady(pod) || w.is("DaemonSet") {
			return
		}
		p, seen := all[w]
		if zone := zones[pod.Spec.NodeName]; !seen {
			p.zone, p.isDNS = zone, pod.Namespace == metav1.NamespaceSystem && pod.Labels["k8s-app"] == "kube-dns"
		} else if zone != p.zone {
			p = placement{}
		}
		if p.zone != "" {
			p.pods = append(p.pods, withOnlyVolumes(pod))
		}
		all[w] = p
	})
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	maps.DeleteFunc(all, func(_ workload, p placement) bool { return p.zone == "" })
	var pods []corev1.Pod
	for _, p := range all {
		pods = append(pods, p.pods...)
	}
	tied, err := client.LocalVolumePods(ctx, pods)
	isTied := map[[2]string]bool{}
	for _, p := range tied {
		isTied[[2]string{p.Namespace, p.Name}] = true
	}
	for w, p := range all {
		for _, pod := range p.pods {
			if isTied[[2]string{pod.Namespace, pod.Name}] {
				p.tied++
			}
		}
		all[w] = p
	}
	return all, err
}
