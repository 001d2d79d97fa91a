package policy

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/kubernetes/fake"
)

// testNode is an enforcer on the real kernel. Its API is client-go's in memory; the lab tests have a real one.
type testNode struct {
	*host
	api      *fake.Clientset
	options  Options
	enforcer *Enforcer
	stop     func()
}

func newNode(t testing.TB) *testNode {
	if os.Getenv(inOwnNetwork) == "" {
		t.Skip("needs root to make a network namespace: run it as root, without -short")
	}
	shell(t, `[ -d /proc/sys/net/bridge ] || modprobe br_netfilter; ip link set lo up
		sysctl -q net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0
		for i in 0 1; do
			ip link add cni$i address 02:00:00:00:0$i:01 up type bridge mcast_snooping 0
			ip address add 10.244.$i.1/24 dev cni$i; ip address add fd00:$i::1/64 dev cni$i nodad
		done
		nft 'table ip proxy { chain services { type nat hook prerouting priority dstnat; ip daddr 10.96.0.2 tcp dport 8000 dnat to 10.244.0.2:80; }; }'`)
	t.Cleanup(func() { shell(t, "nft flush ruleset; ip link delete cni0; ip link delete cni1") })
	must(t, netlink.ConntrackTableFlush(netlink.ConntrackTable))
	pods := netip.MustParsePrefix("10.244.0.0/24")
	n := &testNode{
		host: &host{t: t, namespace: nodeNamespace(t), addresses: addressesOf(0, 1)}, api: fake.NewSimpleClientset(),
		options: Options{Node: "here", Bridge: "cni0", Results: t.TempDir(),
			Socket: filepath.Join(t.TempDir(), "socket"), PodRange: func() *netip.Prefix { return &pods }},
	}
	for _, name := range []string{"shop", "other"} {
		must(t, n.api.Tracker().Add(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"name": name}}}))
	}
	n.echo()
	n.start()
	return n
}

func (n *testNode) start() {
	n.enforcer = New(n.api, n.options)
	n.run()
}

func (n *testNode) run() {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- n.enforcer.Run(ctx) }()
	n.stop = sync.OnceFunc(func() { cancel(); must(n.t, <-ended) })
	n.t.Cleanup(n.stop)
	n.eventually(n.enforcer.Ready)
}

// withAndWithoutRules calls attack twice: with the rules of a cluster that has no policy, and then without any rules.
// The attack must work the second time, or its failure would prove nothing.
func (n *testNode) withAndWithoutRules(attack func(works bool)) {
	attack(false)
	n.stop()
	must(n.t, Remove(n.t.Context()))
	attack(true)
}

func (n *testNode) eventually(do func() error) {
	n.t.Helper()
	var last error
	if wait.PollUntilContextTimeout(context.Background(), 5*time.Millisecond, patience, true, func(context.Context) (bool, error) {
		last = do()
		return last == nil, nil
	}) != nil {
		n.t.Fatal(last)
	}
}

// newPod has the label app=name, and the port 81 by the name admin.
func newPod(namespace, name, node string, addresses ...netip.Addr) *corev1.Pod {
	p := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, UID: types.UID("uid-" + name), Labels: map[string]string{"app": name}},
		Spec:       corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Ports: []corev1.ContainerPort{{Name: "admin", ContainerPort: 81, Protocol: "TCP"}}}}},
	}
	for _, a := range addresses {
		p.Status.PodIPs = append(p.Status.PodIPs, corev1.PodIP{IP: a.String()})
	}
	return p
}

// localPod starts a pod in the namespace shop as the container runtime does. The API never learns its address.
func (n *testNode) localPod(name string, number int) *host {
	must(n.t, n.api.Tracker().Add(newPod("shop", name, "here")))
	h := newHost(n.t, 0, number)
	n.attach(name, h)
	return h
}

func (n *testNode) attach(name string, h *host) {
	result := fmt.Sprintf(`{"interfaces":[{"name":"cni0"},{"name":%q},{"name":"eth0","mac":%q,"sandbox":"/x"}],"ips":[{"address":"%s/24"},{"address":"%s/64"}]}`,
		h.port, h.mac, h.addresses[0], h.addresses[1])
	conn, err := net.Dial("unix", n.options.Socket)
	must(n.t, err)
	defer conn.Close()
	_, err = fmt.Fprintf(conn, `{"Pod":{"Namespace":"shop","Name":%q,"UID":"uid-%[1]s"},"Result":%s}`, name, result)
	must(n.t, err)
	var told answer
	if must(n.t, json.NewDecoder(conn).Decode(&told)); told.Error != "" {
		n.t.Fatal(told.Error)
	}
	cached := fmt.Appendf(nil, `{"cniArgs":[["K8S_POD_NAMESPACE","shop"],["K8S_POD_NAME",%q],["K8S_POD_UID","uid-%[1]s"]],"result":%s}`, name, result)
	must(n.t, os.WriteFile(filepath.Join(n.options.Results, name), cached, 0o600))
}

func (n *testNode) remotePod(namespace, name string, number int) *host {
	h := newHost(n.t, 1, number)
	must(n.t, n.api.Tracker().Add(newPod(namespace, name, "elsewhere", h.addresses[:]...)))
	return h
}

// put creates or replaces a policy of the namespace shop.
func (n *testNode) put(name, spec string) {
	p := &networkingv1.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: uuid.NewUUID()}}
	must(n.t, yaml.UnmarshalStrict([]byte("{"+spec+"}"), &p.Spec))
	if _, err := n.api.NetworkingV1().NetworkPolicies("shop").Update(n.t.Context(), p, metav1.UpdateOptions{}); err != nil {
		must(n.t, n.api.Tracker().Add(p))
	}
}

// enforce is put, and returns when the kernel has the rules and forbidden connections are closed.
func (n *testNode) enforce(name, spec string) {
	n.put(name, spec)
	n.settle()
}

func (n *testNode) settle() {
	n.sync()
	n.awaitPasses(n.enforcer.fast)
	n.awaitPasses(n.enforcer.slow)
}

func (n *testNode) awaitPasses(c *closer) {
	n.eventually(func() error {
		if left := c.pending.Load(); left != 0 {
			return fmt.Errorf("%d requests to close connections are left", left)
		}
		return nil
	})
}

func (n *testNode) sync() {
	n.eventually(func() error { return n.enforcer.cluster.current(n.t.Context(), "shop") })
	must(n.t, n.enforcer.sync(n.t.Context()))
}
