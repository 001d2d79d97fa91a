package flannel

import (
	"context"
	"fmt"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/slipway/slipway/distro/kube/subnetlease"
)

// Annotations of a Node.
const (
	linkMTUAnnotation = "slipway.dev/link-mtu" // for the other nodes
	podMTUAnnotation  = "slipway.dev/pod-mtu"  // for slipway status
)

// announcement is what a Node says about its network. Only [router] may read the claim, which is unchecked.
type announcement struct {
	claim subnetlease.Claim
	mtus
}

// mtus are a node's MTUs. A missing or invalid one is zero.
type mtus struct{ linkMTU, podMTU int }

// peer is another node with an accepted lease.
type peer struct {
	subnetlease.Lease
	linkMTU int
}

func announcementOf(n *corev1.Node) announcement {
	size := func(annotation string) int {
		if mtu, err := strconv.Atoi(n.Annotations[annotation]); err == nil && mtu >= ipv4.leastMTU {
			return mtu
		}
		return 0
	}
	return announcement{subnetlease.ClaimOf(n), mtus{linkMTU: size(linkMTUAnnotation), podMTU: size(podMTUAnnotation)}}
}

// nodeWatch follows the announcements of all nodes.
type nodeWatch struct {
	store  cache.Store
	synced cache.InformerSynced

	// These signal a changed announcement, but no heartbeat.
	changed      map[family]chan struct{} // for the routers
	leaseChanged chan struct{}            // for [ownLease.awaitLoss]
}

// watchNodes follows the nodes until ctx ends. It does not wait for the first list.
func watchNodes(ctx context.Context, client kubernetes.Interface) *nodeWatch {
	w := &nodeWatch{
		changed:      map[family]chan struct{}{ipv4: make(chan struct{}, 1), ipv6: make(chan struct{}, 1)},
		leaseChanged: make(chan struct{}, 1),
	}
	tell := func(any) {
		notify(w.changed[ipv4])
		notify(w.changed[ipv6])
		notify(w.leaseChanged)
	}
	store, informer := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: cache.NewListWatchFromClient(client.CoreV1().RESTClient(), "nodes", "", fields.Everything()),
		ObjectType:    &corev1.Node{},
		Transform: func(o any) (any, error) {
			if n, ok := o.(*corev1.Node); ok {
				n.Status, n.ManagedFields = corev1.NodeStatus{Addresses: n.Status.Addresses}, nil // most of its size
			}
			return o, nil
		},
		Handler: cache.ResourceEventHandlerFuncs{AddFunc: tell, DeleteFunc: tell, UpdateFunc: func(was, is any) {
			if announcementOf(was.(*corev1.Node)) != announcementOf(is.(*corev1.Node)) {
				tell(is)
			}
		}},
	})
	w.store, w.synced = store, informer.HasSynced
	go informer.RunWithContext(ctx)
	return w
}

// list returns the announcements of all nodes by name.
func (w *nodeWatch) list() map[string]announcement {
	all := map[string]announcement{}
	for _, o := range w.store.List() {
		n := o.(*corev1.Node)
		all[n.Name] = announcementOf(n)
	}
	return all
}

// get returns the named Node, or nil.
func (w *nodeWatch) get(name string) *corev1.Node {
	o, _, _ := w.store.GetByKey(name) // this store never fails
	n, _ := o.(*corev1.Node)
	return n
}

// notify signals on c, unless a signal is pending.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// announceMTUs writes a node's MTUs into its Node.
func announceMTUs(ctx context.Context, client kubernetes.Interface, node string, m mtus) error {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"%d",%q:"%d"}}}`, linkMTUAnnotation, m.linkMTU, podMTUAnnotation, m.podMTU)
	if _, err := client.CoreV1().Nodes().Patch(ctx, node, types.MergePatchType, patch, metav1.PatchOptions{}, "status"); err != nil {
		return fmt.Errorf("announce the MTU of node %s: %w", node, err)
	}
	return nil
}
