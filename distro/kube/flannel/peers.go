package flannel

import (
	"context"
	"fmt"
	"net/netip"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
)

// Annotations of a Node.
const (
	linkMTUAnnotation = "slipway.dev/link-mtu" // for the other nodes
	podMTUAnnotation  = "slipway.dev/pod-mtu"  // for slipway status
)

// peer is what a node has announced. What it has not, or what makes no sense, is zero.
type peer struct {
	address         netip.Addr
	pods, backend   string
	linkMTU, podMTU int
}

func peerOf(n *corev1.Node) peer {
	size := func(annotation string) int {
		if mtu, err := strconv.Atoi(n.Annotations[annotation]); err == nil && mtu >= leastMTU {
			return mtu
		}
		return 0
	}
	p := peer{pods: n.Spec.PodCIDR, backend: n.Annotations[annotationPrefix+"/backend-type"], linkMTU: size(linkMTUAnnotation), podMTU: size(podMTUAnnotation)}
	if address, err := netip.ParseAddr(n.Annotations[annotationPrefix+"/public-ip"]); err == nil && address.Is4() {
		p.address = address
	}
	return p
}

// peerWatch knows what all nodes have announced.
type peerWatch struct {
	client  kubernetes.Interface
	own     string // this node's name
	store   cache.Store
	synced  cache.InformerSynced
	changed chan struct{}
}

// watchPeers follows the nodes until ctx ends. It does not wait for the first list.
func watchPeers(ctx context.Context, client kubernetes.Interface, own string) *peerWatch {
	w := &peerWatch{client: client, own: own, changed: make(chan struct{}, 1)}
	tell := func(any) {
		select {
		case w.changed <- struct{}{}:
		default:
		}
	}
	store, informer := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: cache.NewListWatchFromClient(client.CoreV1().RESTClient(), "nodes", "", fields.Everything()),
		ObjectType:    &corev1.Node{},
		Transform: func(o any) (any, error) {
			if n, ok := o.(*corev1.Node); ok {
				n.Status, n.ManagedFields = corev1.NodeStatus{}, nil // most of its size
			}
			return o, nil
		},
		Handler: cache.ResourceEventHandlerFuncs{AddFunc: tell, DeleteFunc: tell, UpdateFunc: func(was, is any) {
			if peerOf(was.(*corev1.Node)) != peerOf(is.(*corev1.Node)) {
				tell(is)
			}
		}},
	})
	w.store, w.synced = store, informer.HasSynced
	go informer.RunWithContext(ctx)
	return w
}

// list returns this node, and the others that have joined the network.
func (w *peerWatch) list() (own peer, others []peer) {
	for _, o := range w.store.List() {
		n := o.(*corev1.Node)
		if p := peerOf(n); n.Name == w.own {
			own = p
		} else if p.address.IsValid() {
			others = append(others, p)
		}
	}
	return own, others
}

// announce writes this node's MTUs into its Node.
func (w *peerWatch) announce(ctx context.Context, link, pods int) error {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"%d",%q:"%d"}}}`, linkMTUAnnotation, link, podMTUAnnotation, pods)
	if _, err := w.client.CoreV1().Nodes().Patch(ctx, w.own, types.MergePatchType, patch, metav1.PatchOptions{}, "status"); err != nil {
		return fmt.Errorf("announce the MTU of node %s: %w", w.own, err)
	}
	return nil
}
