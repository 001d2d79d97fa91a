package policy

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	coreinformers "k8s.io/client-go/informers/core/v1"
	networkinginformers "k8s.io/client-go/informers/networking/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
)

// listTimeout is how long one sync waits for the first list of all pods.
const listTimeout = 5 * time.Second

// cluster is a copy of what the API knows of policies, pods and namespaces.
type cluster struct {
	client                     kubernetes.Interface
	policies, pods, namespaces cache.SharedIndexInformer
	changed                    chan struct{}
	// followPods is called at the first policy: a cluster without any need not send every pod to every node.
	followPods func()
}

// snapshot is the cluster at one moment. Without policies, it is empty.
type snapshot struct {
	policies   []*networkingv1.NetworkPolicy
	pods       []*corev1.Pod
	namespaces []*corev1.Namespace
}

func newCluster(client kubernetes.Interface) *cluster {
	return &cluster{
		client: client, changed: make(chan struct{}, 1),
		policies:   networkinginformers.NewNetworkPolicyInformer(client, metav1.NamespaceAll, 0, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}),
		pods:       coreinformers.NewPodInformer(client, metav1.NamespaceAll, 0, nil),
		namespaces: coreinformers.NewNamespaceInformer(client, 0, nil),
	}
}

// follow keeps the copy current until ctx ends. It returns once the policies are read.
func (c *cluster) follow(ctx context.Context) error {
	if err := c.pods.SetTransform(trim); err != nil {
		return err
	}
	handler := cache.ResourceEventHandlerFuncs{
		AddFunc: func(any) { c.notify() }, DeleteFunc: func(any) { c.notify() },
		UpdateFunc: func(before, after any) {
			if !samePod(before, after) {
				c.notify()
			}
		},
	}
	for _, informer := range []cache.SharedIndexInformer{c.policies, c.pods, c.namespaces} {
		if _, err := informer.AddEventHandler(handler); err != nil {
			return err
		}
	}
	c.followPods = sync.OnceFunc(func() {
		go c.pods.RunWithContext(ctx)
		go c.namespaces.RunWithContext(ctx)
	})
	go c.policies.RunWithContext(ctx)
	cache.WaitForCacheSync(ctx.Done(), c.policies.HasSynced)
	c.notify()
	return ctx.Err()
}

func (c *cluster) notify() {
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

// snapshot never returns a part of the pods: rules made from that would close allowed connections.
func (c *cluster) snapshot(ctx context.Context) (snapshot, error) {
	policies := list[*networkingv1.NetworkPolicy](c.policies)
	if len(policies) == 0 {
		return snapshot{}, nil
	}
	c.followPods()
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	if !cache.WaitForCacheSync(ctx.Done(), c.pods.HasSynced, c.namespaces.HasSynced) {
		return snapshot{}, errors.New("the API has not listed all pods and namespaces yet")
	}
	// Policies are read again: those that were created together have all arrived by now.
	return snapshot{list[*networkingv1.NetworkPolicy](c.policies), list[*corev1.Pod](c.pods), list[*corev1.Namespace](c.namespaces)}, nil
}

// current is nil if the copy has the same policies of a namespace as the API. After an API server has failed, a watch can be a minute behind.
func (c *cluster) current(ctx context.Context, namespace string) error {
	live, err := c.client.NetworkingV1().NetworkPolicies(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	copies, err := c.policies.GetIndexer().ByIndex(cache.NamespaceIndex, namespace)
	if err != nil {
		return err
	}
	generations := map[types.UID]int64{}
	for _, o := range copies {
		p := o.(*networkingv1.NetworkPolicy)
		generations[p.UID] = p.Generation
	}
	missing := func(p networkingv1.NetworkPolicy) bool {
		generation, have := generations[p.UID]
		return !have || generation < p.Generation
	}
	if len(copies) != len(live.Items) || slices.ContainsFunc(live.Items, missing) {
		return fmt.Errorf("the newest policies of the namespace %s have not arrived yet", namespace)
	}
	return nil
}

func list[T any](informer cache.SharedIndexInformer) (out []T) {
	for _, o := range informer.GetStore().List() {
		out = append(out, o.(T))
	}
	return out
}

// samePod is true for an update of a trimmed pod that changes no rule. Most updates are such.
func samePod(before, after any) bool {
	was, ok := before.(*corev1.Pod)
	if !ok {
		return false
	}
	is := *after.(*corev1.Pod)
	is.ResourceVersion = was.ResourceVersion
	return reflect.DeepEqual(was, &is)
}

func trim(o any) (any, error) {
	if p, ok := o.(*corev1.Pod); ok {
		return trimmed(p), nil
	}
	return o, nil
}
