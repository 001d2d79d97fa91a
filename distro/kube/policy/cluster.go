package policy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	coreinformers "k8s.io/client-go/informers/core/v1"
	networkinginformers "k8s.io/client-go/informers/networking/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/netdump"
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

// endpoint is one address of a pod.
type endpoint struct {
	address   netip.Addr
	namespace string
	pod       *corev1.Pod // trimmed; nil for a pod that runs here although the API does not have it
	local     bool
}

// endpoints joins what the API and the container runtime know. For this node's pods the runtime is right: the API learns an address only
// after the pod has started, and keeps it after a reboot has given it to another pod.
func endpoints(node string, pods []*corev1.Pod, attached []*attachment) (out []endpoint) {
	here := map[identity]*corev1.Pod{}
	for _, p := range pods {
		if p.Spec.NodeName == node {
			here[identityOf(p)] = p
		}
	}
	taken, placed := map[netip.Addr]bool{}, map[*corev1.Pod]bool{}
	for _, a := range attached {
		a.pod = cmp.Or(here[a.identity], a.pod) // a pod that was deleted by force runs on for a while
		placed[a.pod] = true
		for _, address := range a.addresses {
			taken[address] = true
			out = append(out, endpoint{address, a.Namespace, a.pod, true})
		}
	}
	for _, p := range pods {
		for _, ip := range p.Status.PodIPs {
			if address, err := netip.ParseAddr(ip.IP); err == nil && address.Zone() == "" && !placed[p] && !taken[address.Unmap()] {
				out = append(out, endpoint{address.Unmap(), p.Namespace, p, p.Spec.NodeName == node})
			}
		}
	}
	return out
}

// identity is how the container runtime names a pod.
type identity struct {
	Namespace, Name string
	UID             types.UID
}

func identityOf(p *corev1.Pod) identity { return identity{p.Namespace, p.Name, p.UID} }

// trimmed keeps only what policies need of a pod, since every node holds all pods. All named ports are in its one container, sorted.
func trimmed(p *corev1.Pod) *corev1.Pod {
	out := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: p.Name, UID: p.UID, Labels: p.Labels, ResourceVersion: p.ResourceVersion},
		Spec:       corev1.PodSpec{NodeName: p.Spec.NodeName, Containers: make([]corev1.Container, 1)},
	}
	if static := p.Annotations[corev1.MirrorPodAnnotationKey]; static != "" {
		out.UID = types.UID(static) // the runtime knows the static pod, not its mirror
	}
	keepPorts := func(c corev1.Container) {
		for _, port := range c.Ports {
			if port.Name != "" {
				out.Spec.Containers[0].Ports = append(out.Spec.Containers[0].Ports, port)
			}
		}
	}
	for _, c := range p.Spec.Containers {
		keepPorts(c)
	}
	for _, c := range p.Spec.InitContainers {
		if c.RestartPolicy != nil && *c.RestartPolicy == corev1.ContainerRestartPolicyAlways { // a sidecar
			keepPorts(c)
		}
	}
	slices.SortStableFunc(out.Spec.Containers[0].Ports, byName)
	// The address of a pod that has ended may be another pod's by now.
	if !p.Spec.HostNetwork && p.Status.Phase != corev1.PodSucceeded && p.Status.Phase != corev1.PodFailed {
		out.Status.PodIPs = p.Status.PodIPs
	}
	return out
}

// attachment is a pod's connection to the node's bridge.
type attachment struct {
	identity
	port      string // the node's end of the pod's veth pair
	mac       net.HardwareAddr
	addresses []netip.Addr
	pod       *corev1.Pod // as last seen in the API; nil if never
}

// cniResult is what the CNI plugins have made for a pod: https://github.com/containernetworking/cni/blob/v1.3.0/SPEC.md#add-success
type cniResult struct {
	Interfaces []struct{ Name, Mac, Sandbox string }
	IPs        []struct{ Address netip.Prefix }
}

// attachment fails for a result that is not the bridge plugin's. That one lists the bridge, the node's end and the pod's end.
func (r cniResult) attachment(pod identity) (*attachment, error) {
	if len(r.Interfaces) != 3 || r.Interfaces[2].Sandbox == "" {
		return nil, errors.New("the pod is not attached to a bridge")
	}
	mac, err := net.ParseMAC(r.Interfaces[2].Mac)
	if err != nil {
		return nil, err
	}
	a := &attachment{identity: pod, port: r.Interfaces[1].Name, mac: mac}
	for _, ip := range r.IPs {
		a.addresses = append(a.addresses, ip.Address.Addr())
	}
	return a, nil
}

// attachments are the pods on the bridge. A pod is gone when its port is gone, so pods can end while no enforcer runs.
type attachments struct {
	bridge, results string
	byPort          map[string]*attachment
}

// update adds the arriving pods and those that started before this process, forgets those that are gone, and returns all.
func (s *attachments) update(arriving []*attachment) ([]*attachment, error) {
	ports, err := portsOf(s.bridge)
	if err != nil {
		return nil, fmt.Errorf("list the ports of %s: %w", s.bridge, err)
	}
	for _, a := range arriving {
		s.byPort[a.port] = a
	}
	if slices.ContainsFunc(ports, func(port string) bool { return s.byPort[port] == nil }) {
		if err := s.readResults(); err != nil {
			return nil, err
		}
	}
	maps.DeleteFunc(s.byPort, func(port string, _ *attachment) bool { return !slices.Contains(ports, port) })
	return slices.Collect(maps.Values(s.byPort)), nil
}

// readResults reads the runtime's files, one for each network of each pod: https://github.com/containernetworking/cni/blob/v1.3.0/libcni/api.go
func (s *attachments) readResults() error {
	files, err := os.ReadDir(s.results)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, file := range files {
		a, err := readResult(filepath.Join(s.results, file.Name()))
		if err != nil { // a pod's loopback, a file that is being written or removed, or one that a power cut has emptied
			klog.V(2).Infof("%s describes no pod on the bridge: %v", file.Name(), err)
		} else if s.byPort[a.port] == nil {
			s.byPort[a.port] = a
		}
	}
	return nil
}

func readResult(path string) (*attachment, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var cached struct {
		CNIArgs [][2]string
		Result  cniResult
	}
	if err := json.Unmarshal(text, &cached); err != nil {
		return nil, err
	}
	args := map[string]string{}
	for _, pair := range cached.CNIArgs {
		args[pair[0]] = pair[1]
	}
	return cached.Result.attachment(identity{args["K8S_POD_NAMESPACE"], args["K8S_POD_NAME"], types.UID(args["K8S_POD_UID"])})
}

// portsOf returns nothing before the first pod has made the bridge.
func portsOf(bridge string) (ports []string, err error) {
	links, err := netdump.Links()
	i := slices.IndexFunc(links, func(l netlink.Link) bool { return l.Attrs().Name == bridge })
	if err != nil || i < 0 {
		return nil, err
	}
	for _, l := range links {
		if l.Attrs().MasterIndex == links[i].Attrs().Index {
			ports = append(ports, l.Attrs().Name)
		}
	}
	return ports, nil
}
