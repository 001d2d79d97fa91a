// Package firewall is the service that runs on a machine with firewall rules of Slipway's. It follows the cluster's
// members, so that machines can join and leave without an apply.
package firewall

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/firewall"
	"github.com/slipway/slipway/internal/node/machine"
)

const (
	// restoreInterval is how long Slipway's own table can be missing after another program has flushed all rules.
	restoreInterval = time.Second

	// retryInterval is the least time between two attempts to reach the API, or to change a firewall.
	retryInterval = 3 * time.Second

	// jitter keeps the machines from acting at the same moment.
	jitter = 0.5

	// pausePerNode lengthens the pauses of a large cluster. Its machines then list the Nodes at most a hundred times a
	// second together, which an API server that has just come back can answer.
	pausePerNode = 10 * time.Millisecond

	// leaveGrace is how long a machine stays admitted after it has left the API. A control plane that resets itself
	// leaves first, and stops its keepalived then. If the others did not hear that one, two would hold the endpoint.
	leaveGrace = time.Minute

	// addressHold is how long a Node keeps its address, whatever its kubelet writes. Otherwise one worker could have
	// many addresses admitted, and keep all firewalls busy.
	addressHold = time.Minute
)

// Follow keeps the machine's firewall rules up to date until ctx ends. It admits each machine that has a Node or is in
// the declaration, and restores [node.RestrictTable]. It reads the API with the kubelet's credentials. It sends
// failures to m.Sink as warnings, and tries again.
func Follow(ctx context.Context, m machine.Machine) {
	read := make(chan members)
	go func() {
		defer exit.OnPanic()
		w := watcher{m: m, out: read}
		m.Repeat(ctx, retryInterval, jitter, func() error { return w.watch(ctx) })
	}()
	go func() {
		defer exit.OnPanic()
		var table firewall.Keeper
		m.Repeat(ctx, restoreInterval, jitter, func() error { return table.Restore(m) })
	}()
	admit(ctx, m, read, func(a admission) error {
		if err := firewall.Admit(ctx, m, a.groups); err != nil || !a.restricted {
			return err
		}
		return firewall.StopWaiting(ctx, m)
	})
}

// admission is what the API says about the machine's rules.
type admission struct {
	groups     node.AddressGroups
	restricted bool
}

// admit passes the members from read to write whenever they change, until ctx ends.
func admit(ctx context.Context, m machine.Machine, read <-chan members, write func(admission) error) {
	var current members // before the first answer, the saved members stay
	var written admission
	var changed time.Time
	var again <-chan time.Time
	known := history{lastSeen: map[groupMember]time.Time{}, held: map[string]heldAddress{}}
	for {
		select {
		case <-ctx.Done():
			return
		case next := <-read:
			known.update(current, time.Now()) // they were members until now
			current, changed = next, time.Now()
		case <-again:
		}
		if wanted := (admission{known.update(current, time.Now()), current.restricted}); !reflect.DeepEqual(wanted, written) {
			written, changed = wanted, time.Now()
			if err := write(wanted); err != nil {
				m.Emit(event.Event{Kind: event.Warning, Message: err.Error()})
				written = admission{}
			}
		}
		again = nil
		if time.Since(changed) <= max(addressHold, leaveGrace)+retryInterval { // later, no grace or hold can end
			again = time.After(retryInterval)
		}
	}
}

// history applies [leaveGrace] and [addressHold].
type history struct {
	lastSeen map[groupMember]time.Time
	held     map[string]heldAddress // by the name of the Node
}

type groupMember struct {
	group   node.Group
	address netip.Prefix
}

type heldAddress struct {
	address netip.Addr
	since   time.Time
}

// update notes the current members, and returns the sorted addresses to admit.
func (h history) update(current members, now time.Time) node.AddressGroups {
	maps.DeleteFunc(h.held, func(name string, held heldAddress) bool {
		return held.address != current.nodes[name] && now.Sub(held.since) > addressHold
	})
	seen := node.AddressGroups{}
	for name, address := range current.nodes {
		if _, held := h.held[name]; !held {
			h.held[name] = heldAddress{address, now}
		}
		seen.Add(h.held[name].address, node.Machines, node.Nodes)
	}
	for _, groups := range []node.AddressGroups{seen, current.declared} {
		for g, addresses := range groups {
			for _, address := range addresses {
				h.lastSeen[groupMember{g, address}] = now
			}
		}
	}
	maps.DeleteFunc(h.lastSeen, func(_ groupMember, last time.Time) bool { return now.Sub(last) > leaveGrace })
	admitted := node.AddressGroups{}
	byAddress := func(a, b groupMember) int { return netipx.ComparePrefix(a.address, b.address) }
	for _, member := range slices.SortedFunc(maps.Keys(h.lastSeen), byAddress) {
		admitted[member.group] = append(admitted[member.group], member.address)
	}
	return admitted
}

// watcher reads the members from the API.
type watcher struct {
	m   machine.Machine
	out chan<- members

	nodes    int     // how many there were last
	text     string  // the last declaration
	declared members // what text says
}

// pause waits for a time that grows with the cluster, or until ctx ends.
func (w *watcher) pause(ctx context.Context, perNode time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(wait.Jitter(time.Duration(w.nodes)*perNode, 1)):
	}
}

// watch sends the members to w.out whenever they may have changed, until ctx ends or a request fails.
// It returns nil at once on a machine without a kubeconfig, such as a load balancer.
func (w *watcher) watch(ctx context.Context) error {
	if !w.m.Exists(layout.KubeletConf) {
		return nil
	}
	w.pause(ctx, pausePerNode)
	kubeconfig, err := clientcmd.BuildConfigFromFlags("", w.m.Path(layout.KubeletConf))
	if err != nil {
		return err
	}
	kubeconfig.ContentType = runtime.ContentTypeProtobuf
	client, err := corev1client.NewForConfig(kube.Direct(kubeconfig))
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
		found, err := w.membersOf(nodes.GetStore().List(), declarations.GetStore().List())
		if err != nil {
			return err
		}
		select {
		case w.out <- found:
		case <-ctx.Done():
		}
		w.pause(ctx, pausePerNode/10) // many that join at once are admitted together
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
	restricted bool                  // the declaration says so, which an upgrade by hand writes when all machines have the table
	declared   node.AddressGroups    // from the declaration, if there is one
	nodes      map[string]netip.Addr // by the name of the Node, with "/secondary" for its second address
}

// membersOf reads the objects of the two watches. A kubelet can write anything into its Node. So each Node counts with
// one address of each IP family, and only the declaration names control planes.
func (w *watcher) membersOf(nodes, declarations []any) (members, error) {
	text := "" // the cluster is not open for joining
	for _, object := range declarations {
		text = object.(*corev1.ConfigMap).Data[components.DeclarationKey]
	}
	if text != w.text {
		declared, err := declaredIn(text)
		if err != nil {
			return members{}, err
		}
		w.text, w.declared = text, declared
	}
	found := w.declared
	found.nodes, w.nodes = map[string]netip.Addr{}, len(nodes)
	for _, object := range nodes {
		n := object.(*corev1.Node)
		for i, address := range kube.InternalAddresses(n) {
			found.nodes[n.Name+[]string{"", "/secondary"}[i]] = address
		}
	}
	return found, nil
}

// declaredIn returns the members that the text of a declaration names.
func declaredIn(text string) (members, error) {
	if text == "" {
		return members{}, nil
	}
	// The declaration may already name a version that this program does not know.
	c, err := declaration.ReadStoredAsVersion("the API", []byte(text), kubeversion.Default())
	if flaw, ok := errors.AsType[*config.FlawError](err); ok && flaw.Rest != nil {
		c = flaw.Rest // only the addresses count here
	} else if err != nil {
		return members{}, err
	}
	groups := components.FirewallGroups(c)
	delete(groups, node.Endpoint)
	return members{declared: groups, restricted: c.Firewall.Restrict == config.Restricted}, nil
}
