package cloud

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/wait"
	coordination "k8s.io/client-go/informers/coordination/v1"
	"k8s.io/client-go/kubernetes"
	leaselisters "k8s.io/client-go/listers/coordination/v1"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/bmc"
	"github.com/slipway/slipway/distro/kube/lost"
)

// machineLoss moves pods away from machines that are off. One goroutine uses it.
type machineLoss struct {
	client     kubernetes.Interface
	events     record.EventRecorder
	now        func() time.Time
	file       bmcFile
	machines   map[string]*machine // of the nodes that have a BMC
	heartbeats heartbeats
	nodes      []*corev1.Node // as of this step
}

// run looks at all nodes every second, until ctx ends.
func run(ctx context.Context, client kubernetes.Interface, nodes cache.SharedIndexInformer, events record.EventRecorder, file string) {
	leases := coordination.NewLeaseInformer(client, corev1.NamespaceNodeLease, 0, nil)
	go leases.RunWithContext(ctx)
	if !cache.WaitForCacheSync(ctx.Done(), nodes.HasSynced, leases.HasSynced) {
		return
	}
	c := &machineLoss{client: client, events: events, now: time.Now, file: bmcFile{path: file}, heartbeats: heartbeats{}}
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		all, err := corelisters.NewNodeLister(nodes.GetIndexer()).List(labels.Everything())
		if err != nil {
			klog.ErrorS(err, "nodes cannot be listed")
			return
		}
		versions := map[string]string{}
		for _, n := range all {
			versions[n.Name] = "" // a new node has no Lease yet
			if lease, err := leaselisters.NewLeaseLister(leases.GetIndexer()).Leases(corev1.NamespaceNodeLease).Get(n.Name); err == nil {
				versions[n.Name] = lease.ResourceVersion
			}
		}
		c.step(ctx, all, versions)
	}, time.Second)
}

// step does what is due for each node. versions are those of their Leases. What fails is tried again by the next step.
func (c *machineLoss) step(ctx context.Context, nodes []*corev1.Node, versions map[string]string) {
	c.nodes = nodes
	c.loadBMCs()
	c.heartbeats.observe(c.now(), versions)
	for _, n := range nodes {
		c.heartbeats[n.Name].noteShutdown(n)
		if m := c.machines[n.Name]; m != nil {
			c.ask(ctx, m, n)
		}
		within, cancel := context.WithTimeout(ctx, 30*time.Second)
		for _, do := range []func(context.Context, *corev1.Node) error{c.act, c.report} {
			if err := do(within, n); err != nil {
				klog.ErrorS(err, "will try again", "node", n.Name)
			}
		}
		cancel()
	}
}

// ask collects the BMC's answer, and asks again when that is due. It never waits: a dead BMC must not delay the other nodes.
func (c *machineLoss) ask(ctx context.Context, m *machine, n *corev1.Node) {
	h := c.heartbeats[n.Name]
	select {
	case a := <-m.pending:
		m.pending = nil
		m.note(a, h, n, c.nodes)
	default:
	}
	if m.due(c.now(), h) {
		m.pending = make(chan answer, 1)
		go func(answers chan<- answer) {
			found, err := m.bmc.Read(ctx)
			answers <- answer{found, err, c.now()}
		}(m.pending)
	}
}

func (c *machineLoss) act(ctx context.Context, n *corev1.Node) error {
	m, h := c.machines[n.Name], c.heartbeats[n.Name]
	switch {
	case !h.silent:
		if m != nil {
			m.loss = loss{}
		}
		back, err := lost.Recover(ctx, c.client.CoreV1(), n)
		if back {
			c.events.Event(n, corev1.EventTypeNormal, "MachineBack", "The machine has started again. The node is back in service.")
		}
		return err
	case m == nil || m.loss.moved:
	case m.is(c.now(), bmc.Off):
		deleted, err := lost.Declare(ctx, c.client.CoreV1(), n)
		if err != nil {
			return err
		}
		m.loss = loss{moved: true}
		c.events.Eventf(n, corev1.EventTypeWarning, "MachineOff", "The BMC reports that the machine is off. The node is out of service. Pods deleted: %d.", len(deleted))
	case m.is(c.now(), bmc.On) && m.bmc.Fence && c.now().Sub(h.last) >= fenceAfter:
		return c.fence(ctx, m, n)
	}
	return nil
}
