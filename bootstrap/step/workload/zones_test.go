package workload

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/config"
)

// clusterIn returns a cluster with a shared address. nodes are such as "cp-1=a lb-1=b w-1=".
func clusterIn(nodes string) *config.Cluster {
	c := &config.Cluster{LoadBalancer: config.LoadBalancing{Kind: config.VIP}}
	roles := map[byte]config.Role{'c': config.ControlPlane, 'l': config.LoadBalancer, 'w': config.Worker}
	for text := range strings.FieldsSeq(nodes) {
		name, zone, _ := strings.Cut(text, "=")
		address := netip.AddrFrom4([4]byte{10, 0, 0, byte(len(c.Nodes))})
		c.Nodes = append(c.Nodes, config.Node{Name: name, Role: roles[name[0]], Address: address, Labels: map[string]string{corev1.LabelTopologyZone: zone}})
	}
	return c
}

func TestZonesOfTheControlPlane(t *testing.T) {
	for nodes, want := range map[string][]check.ZoneLoss{
		"cp-1=a cp-2=a cp-3= w-1=a":         nil,
		"cp-1=a cp-2=b cp-3=":               {{Zone: "a"}, {Zone: "b"}},
		"cp-1=a cp-2=b cp-3=a":              {{Zone: "a", Quorum: true}, {Zone: "b"}},
		"cp-1=a cp-2=a cp-3=b cp-4=b":       {{Zone: "a", Quorum: true}, {Zone: "b", Quorum: true}},
		"cp-1=a w-1=b":                      {{Zone: "a", Quorum: true, Endpoint: true}, {Zone: "b"}},
		"cp-1=a cp-2=b cp-3= lb-1=b lb-2=b": {{Zone: "a"}, {Zone: "b", Endpoint: true}},
	} {
		got, err := ZoneLosses(t.Context(), nil, clusterIn(nodes), nil)
		for i := range want {
			want[i].Unchecked = []string{"DNS", "workloads"}
		}
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: %v %s", nodes, err, diff)
		}
	}
}

func TestZonesWithoutAFile(t *testing.T) {
	var nodes []corev1.Node
	for _, zone := range []string{"a", "b", "c"} {
		n := newNode("cp-"+zone, "")
		n.Labels = map[string]string{corev1.LabelTopologyZone: zone, layout.ControlPlaneRole: ""}
		nodes = append(nodes, *n)
	}
	nodes[0].Status.Conditions = nil
	got, err := ZoneLosses(t.Context(), nil, nil, nodes)
	if err != nil || len(got) != 3 || got[0].Quorum || !got[1].Quorum || !got[2].Quorum {
		t.Errorf("with the control plane of zone a down: %+v, %v", got, err)
	}
}

func TestZonesOfWorkloads(t *testing.T) {
	const app = "StatefulSet shop/app"
	dns := func(p *corev1.Pod) { p.Namespace, p.Labels = "kube-system", map[string]string{"k8s-app": "kube-dns"} }
	pinned := func(p *corev1.Pod) { p.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "w-1"} }
	var nodes []corev1.Node
	for _, name := range []string{"w-1", "w-2", "w-3"} {
		n := newNode(name, "")
		n.Labels = map[string]string{corev1.LabelHostname: name}
		nodes = append(nodes, *n)
	}
	for name, c := range map[string]struct {
		objects objects
		a, b    check.ZoneLoss
	}{
		"spread":              {objects: database()},
		"a daemon":            {objects: objects{newPod("DaemonSet", "a", "w-1")}},
		"also without a zone": {objects: objects{replica("1"), newPod("StatefulSet", "app-4", "w-4")}},
		"in one zone":         {objects: objects{replica("2"), replica("3")}, b: check.ZoneLoss{Movable: []string{app}}},
		"one is Ready":        {objects: objects{replica("1"), replica("2", notReady)}, a: check.ZoneLoss{Movable: []string{app}}},
		"tied":                {objects: tiedReplica(), a: check.ZoneLoss{Tied: []string{app}}},
		"pinned":              {objects: objects{replica("1", pinned)}, a: check.ZoneLoss{Tied: []string{app}}},
		"the DNS":             {objects: objects{replica("2", dns), replica("3", dns)}, b: check.ZoneLoss{DNS: true}},
	} {
		client := newCluster(t, c.objects...).KubeletAPI
		got, err := ZoneLosses(t.Context(), client, clusterIn("cp-1= w-1=a w-2=b w-3=b"), nodes)
		c.a.Zone, c.b.Zone = "a", "b"
		if diff := cmp.Diff([]check.ZoneLoss{c.a, c.b}, got); err != nil || diff != "" {
			t.Errorf("%s: %v %s", name, err, diff)
		}
	}
}
