package podnetwork

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netns"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/slipway/slipway/distro/kube/subnetlease"
)

func testConfig() *netConf {
	config := &netConf{Network: netip.MustParsePrefix("10.244.0.0/16")}
	config.Backend.Type = subnetlease.VXLAN
	return config
}

func nodeOf(c subnetlease.Claim) *corev1.Node {
	return &corev1.Node{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Node"},
		ObjectMeta: metav1.ObjectMeta{Name: c.Node, Annotations: map[string]string{subnetlease.ManagedAnnotation: "true",
			subnetlease.BackendAnnotation: c.Backend, subnetlease.DataAnnotation: c.Data, subnetlease.AddressAnnotation: c.Address}},
		Spec:   corev1.NodeSpec{PodCIDR: c.PodCIDRs},
		Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: c.Address}}},
	}
}

func serveAPI(t *testing.T, handle http.HandlerFunc) kubernetes.Interface {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		handle(w, r)
	}))
	t.Cleanup(server.Close)
	return kubernetes.NewForConfigOrDie(&rest.Config{Host: server.URL})
}

// TestChangeToTheDerivedMAC: w-9 has the device of upstream's flannel. Its peer w-2 learns of the new MAC late.
func TestChangeToTheDerivedMAC(t *testing.T) {
	patches := make(chan map[string]string, 1)
	client := serveAPI(t, func(w http.ResponseWriter, r *http.Request) {
		var patch corev1.Node
		if err := json.NewDecoder(r.Body).Decode(&patch); err != nil || r.URL.Path != "/api/v1/nodes/w-9/status" {
			t.Errorf("%s %s: %v", r.Method, r.URL, err)
		}
		patches <- patch.Annotations
		fmt.Fprint(w, "{}")
	})
	ownNetwork(t)
	peer, err := netns.Get()
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	sender, err := net.ListenPacket("udp4", ":0")
	if err != nil {
		t.Fatal(err)
	}
	defer sender.Close()
	there := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), int(peer))
	ownNetwork(t)
	shell(t, `ip link add eth0 up type veth peer eth0 netns `+there+`; ip address add 10.0.0.9/24 dev eth0
		ip link add flannel.1 up address `+randomMAC+` type vxlan id 1 dstport 8472 local 10.0.0.9 dev eth0 nolearning
		ip neigh add 10.244.2.0 lladdr 0e:53:0a:f4:02:00 dev flannel.1
		nsenter --net=`+there+` sh -ec 'ip link set eth0 up; ip address add 10.0.0.2/24 dev eth0
		ip link add flannel.1 up type vxlan id 1 dstport 8472 dev eth0 nolearning; ip address add 10.244.2.0/32 dev flannel.1
		ip neigh add 10.244.9.0 lladdr `+randomMAC+` dev flannel.1; bridge fdb add `+randomMAC+` dev flannel.1 dst 10.0.0.9
		ip route add 10.244.9.0/24 via 10.244.9.0 dev flannel.1 onlink'`)

	node := nodeOf(withRandomMAC(honest(9)))
	node.Annotations[overwriteAnnotation] = "192.0.2.1"
	own, err := newOwnLease(client, testConfig(), node, netip.MustParseAddr("10.0.0.9"))
	if err != nil {
		t.Fatal(err)
	}
	routers, err := own.register(t.Context(), previous{})
	if err != nil {
		t.Fatal(err)
	}
	if got := <-patches; got[subnetlease.DataAnnotation] != `{"VNI":1,"VtepMAC":"0e:53:0a:f4:09:00"}` || got[subnetlease.AddressAnnotation] != "10.0.0.9" {
		t.Errorf("announced %v", got)
	}
	got := mustSync(t, routers[0], honest(2)) + shell(t, "ip link")
	if !strings.Contains(got, "10.244.2.0 dev flannel.1 lladdr") || !strings.Contains(got, "link/ether 0e:53:0a:f4:09:00") {
		t.Errorf("want the derived MAC and the peer's ARP entry, got%s", got)
	}

	receiver, err := net.ListenPacket("udp4", "10.244.9.0:0")
	if err != nil {
		t.Fatal(err)
	}
	defer receiver.Close()
	if _, err := sender.WriteTo([]byte("x"), receiver.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	if err := receiver.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := receiver.ReadFrom(make([]byte, 1)); err != nil {
		t.Errorf("a packet for the old MAC is lost: %v", err)
	}
}

func TestAHeartbeatIsNoChange(t *testing.T) {
	was, is := nodeOf(honest(2)), nodeOf(honest(2))
	is.ResourceVersion, is.Status.Conditions = "2", []corev1.NodeCondition{{Type: corev1.NodeReady, LastHeartbeatTime: metav1.Now()}}
	if announcementOf(was) != announcementOf(is) {
		t.Error("a heartbeat causes a sync")
	}
	if is.Status.Addresses[0].Address = "10.0.0.3"; announcementOf(was) == announcementOf(is) {
		t.Error("a new InternalIP causes no sync")
	}
}

func TestTheWatchKeepsWhatAClaimNeeds(t *testing.T) {
	node := nodeOf(honest(2))
	list := corev1.NodeList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "NodeList"}, Items: []corev1.Node{*node}}
	client := serveAPI(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("watch") {
			http.Error(w, "only lists", http.StatusBadRequest)
		} else if err := json.NewEncoder(w).Encode(list); err != nil {
			t.Error(err)
		}
	})
	nodes := watchNodes(t.Context(), client)
	select {
	case <-nodes.changed[ipv4]:
	case <-time.After(time.Minute):
		t.Fatal("a new node causes no signal")
	}
	if got := nodes.list()["w-2"].claim; got != subnetlease.ClaimOf(node) || !got.OwnAddress {
		t.Errorf("got %+v", got)
	}
}

func TestALostLeaseIsNoticed(t *testing.T) {
	own, bare, moved, forged := nodeOf(honest(9)), nodeOf(honest(9)), nodeOf(honest(9)), nodeOf(withRandomMAC(honest(9)))
	delete(bare.Annotations, subnetlease.DataAnnotation)
	moved.Spec.PodCIDR = "10.244.10.0/24"
	restored, twin := nodeOf(honest(9)), nodeOf(honest(9))
	restored.Annotations[subnetlease.AddressAnnotation] = "10.0.0.99"
	twin.Annotations[subnetlease.AddressAnnotation], twin.Status.Addresses[0].Address = "10.0.0.99", "10.0.0.99"
	for name, c := range map[string]struct {
		watched, live *corev1.Node
		want          leaseLoss
	}{
		"deleted":           {nil, nil, rangeLost},
		"registered again":  {nil, moved, rangeLost},
		"an annotation":     {bare, bare, annotationsLost},
		"the watch is late": {bare, own, ""},
		"another value":     {nil, forged, ""},
		"a former address":  {restored, restored, addressStale},
		"another machine":   {nil, twin, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			asked := 0
			client := serveAPI(t, func(w http.ResponseWriter, r *http.Request) {
				if asked++; asked == 2 { // the first answer was no loss
					cancel()
				} else if c.live == nil {
					http.NotFound(w, r)
				} else if err := json.NewEncoder(w).Encode(c.live); err != nil {
					t.Error(err)
				}
			})
			nodes := &nodeWatch{store: cache.NewStore(cache.MetaNamespaceKeyFunc), leaseChanged: make(chan struct{}, 1)}
			notify(nodes.leaseChanged)
			if c.watched != nil {
				if err := nodes.store.Add(c.watched); err != nil {
					t.Fatal(err)
				}
			}
			lease, err := newOwnLease(client, testConfig(), own, netip.MustParseAddr(own.Status.Addresses[0].Address))
			if err != nil {
				t.Fatal(err)
			}
			if got := lease.awaitLoss(ctx, nodes); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
