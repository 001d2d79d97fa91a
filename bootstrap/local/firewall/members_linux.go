package firewall

import (
	"context"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// watchMembers sends the members' addresses to out whenever they may have changed, until ctx ends or a request fails.
// It returns nil at once on a machine without a kubeconfig, such as a load balancer.
func watchMembers(ctx context.Context, m machine.Machine, out chan<- members) error {
	if !m.Exists(layout.KubeletConf) {
		return nil
	}
	config, err := clientcmd.BuildConfigFromFlags("", m.Path(layout.KubeletConf))
	if err != nil {
		return err
	}
	config.ContentType = runtime.ContentTypeProtobuf
	client, err := corev1client.NewForConfig(config)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	changed := make(chan struct{}, 1)
	watch := func(resource, namespace string, selector fields.Selector, kind runtime.Object) (cache.SharedInformer, error) {
		informer := cache.NewSharedInformer(cache.NewListWatchFromClient(client.RESTClient(), resource, namespace, selector), kind, 0)
		return informer, start(ctx, informer, changed, cancel)
	}
	nodes, err := watch("nodes", "", fields.Everything(), new(corev1.Node))
	if err != nil {
		return err
	}
	declarations, err := watch("configmaps", metav1.NamespaceSystem,
		fields.OneTermEqualSelector("metadata.name", layout.DeclarationConfigMap), new(corev1.ConfigMap))
	if err != nil {
		return err
	}
	if !cache.WaitForCacheSync(ctx.Done(), nodes.HasSynced, declarations.HasSynced) {
		return context.Cause(ctx)
	}
	for {
		found, err := membersOf(nodes.GetStore().List(), declarations.GetStore().List())
		if err != nil {
			return err
		}
		select {
		case out <- found:
		case <-ctx.Done():
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// start runs informer until ctx ends. It signals changes of addresses and data on changed. It calls fail if a request
// fails: the caller then starts again with a new kubeconfig, and sooner than the informer would.
func start(ctx context.Context, informer cache.SharedInformer, changed chan<- struct{}, fail func(error)) error {
	signal := func(any) {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	_, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: signal, DeleteFunc: signal,
		UpdateFunc: func(before, after any) {
			if n, isNode := before.(*corev1.Node); !isNode || !slices.Equal(n.Status.Addresses, after.(*corev1.Node).Status.Addresses) {
				signal(after)
			}
		}})
	if err != nil {
		return err
	}
	if err := informer.SetTransform(keepAddresses); err != nil {
		return err
	}
	if err := informer.SetWatchErrorHandler(func(_ *cache.Reflector, err error) { fail(err) }); err != nil {
		return err
	}
	go func() {
		defer exit.OnPanic()
		informer.RunWithContext(ctx)
	}()
	return nil
}

// keepAddresses drops all else of a Node, to save memory in a large cluster.
func keepAddresses(object any) (any, error) {
	if n, isNode := object.(*corev1.Node); isNode {
		return &corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: n.Name, ResourceVersion: n.ResourceVersion},
			Status:     corev1.NodeStatus{Addresses: n.Status.Addresses},
		}, nil
	}
	return object, nil
}

// members are the machines that the API knows.
type members struct {
	declared node.AddressGroups    // from the declaration, if there is one
	nodes    map[string]netip.Addr // by the name of the Node, with "/secondary" for its second address
}

// membersOf reads the objects of the two watches. A kubelet can write anything into its Node. So each Node counts with
// one address of each IP family, and only the declaration names control planes.
func membersOf(nodes, declarations []any) (members, error) {
	found := members{nodes: map[string]netip.Addr{}}
	for _, object := range declarations {
		// The declaration may already name a version that this program does not know.
		text := object.(*corev1.ConfigMap).Data[components.DeclarationKey]
		if text == "" { // the cluster is not open for joining
			continue
		}
		c, err := declaration.ReadStoredAsVersion("the API", []byte(text), kubeversion.Default())
		if err != nil {
			return found, err
		}
		found.declared = components.FirewallGroups(c)
		delete(found.declared, node.Endpoint)
	}
	for _, object := range nodes {
		n := object.(*corev1.Node)
		for i, address := range kube.InternalAddresses(n) {
			found.nodes[n.Name+[]string{"", "/secondary"}[i]] = address
		}
	}
	return found, nil
}
