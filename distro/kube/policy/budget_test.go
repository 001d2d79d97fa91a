package policy

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/klog/v2"
)

type (
	peers = []networkingv1.NetworkPolicyPeer
	ports = []networkingv1.NetworkPolicyPort
)

// fixture builds a snapshot. Objects are as old as the order in which they are added.
type fixture struct{ snapshot }

// addPods adds pods with one address each, and their namespace if it is new. They have the ports admin and extra.
func (f *fixture) addPods(namespace, node string, count int, extra ...corev1.ContainerPort) (last netip.Addr) {
	if !slices.ContainsFunc(f.namespaces, func(n *corev1.Namespace) bool { return n.Name == namespace }) {
		f.namespaces = append(f.namespaces, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
			Name: namespace, Labels: map[string]string{"name": namespace}, CreationTimestamp: metav1.Unix(int64(len(f.namespaces)), 0),
		}})
	}
	for range count {
		i := len(f.pods)
		last = netip.AddrFrom4([4]byte{10, 244, byte(i >> 8), byte(i)})
		p := newPod(namespace, fmt.Sprint("pod-", i), node, last)
		p.Spec.Containers = append(p.Spec.Containers, corev1.Container{Ports: extra})
		f.pods = append(f.pods, trimmed(p))
	}
	return last
}

// addPolicy adds a policy for all pods of a namespace, with the same rule for both directions.
func (f *fixture) addPolicy(namespace string, from peers, to ports) *networkingv1.NetworkPolicy {
	i := len(f.policies)
	np := &networkingv1.NetworkPolicy{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: fmt.Sprint("policy-", i), CreationTimestamp: metav1.Unix(int64(i), 0)},
		Spec: networkingv1.NetworkPolicySpec{
			PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress},
			Ingress:     []networkingv1.NetworkPolicyIngressRule{{From: from, Ports: to}},
			Egress:      []networkingv1.NetworkPolicyEgressRule{{To: from, Ports: to}},
		},
	}
	f.policies = append(f.policies, np)
	return np
}

func (f *fixture) compile() rules { return compile(f.snapshot, endpoints("here", f.pods, nil)) }

func times[T any](n int, item func(i int) T) (out []T) {
	for i := range n {
		out = append(out, item(i))
	}
	return out
}

// matchAll returns a selector that matches everything, and differs for each i.
func matchAll(i, values int) *metav1.LabelSelector {
	return &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{
		Key: "app", Operator: metav1.LabelSelectorOpNotIn, Values: slices.Repeat([]string{fmt.Sprint("x", i)}, values),
	}}}
}

func everyPod(i int) networkingv1.NetworkPolicyPeer {
	return networkingv1.NetworkPolicyPeer{NamespaceSelector: &metav1.LabelSelector{}, PodSelector: matchAll(i, 1)}
}

func oneApp(i int) networkingv1.NetworkPolicyPeer {
	return networkingv1.NetworkPolicyPeer{PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": fmt.Sprint("pod-", i)}}}
}

func outside(i int) string { return fmt.Sprintf("11.%d.%d.1/32", i>>8, i&255) }

func block(i int) networkingv1.NetworkPolicyPeer {
	return networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: outside(i)}}
}

func blockWithout(exceptions int) peers {
	return peers{{IPBlock: &networkingv1.IPBlock{CIDR: "11.0.0.0/8", Except: times(exceptions, outside)}}}
}

func port(i int) networkingv1.NetworkPolicyPort {
	return networkingv1.NetworkPolicyPort{Port: &intstr.IntOrString{IntVal: int32(1 + i)}}
}

func portByName(i int) networkingv1.NetworkPolicyPort {
	return networkingv1.NetworkPolicyPort{Port: &intstr.IntOrString{Type: intstr.String, StrVal: fmt.Sprint("port-", i)}}
}

func containerPort(i int) corev1.ContainerPort {
	return corev1.ContainerPort{Name: fmt.Sprint("port-", i), Protocol: "TCP", ContainerPort: int32(1 + i)}
}

// count measures the real table, without what a node has if the same pods are isolated and nothing is allowed.
func count(r rules) cost {
	measure := func(r rules) (c cost) {
		t := filterTable(r, nil)
		known := map[string]int{}
		var paths func(chain string) int
		paths = func(chain string) int {
			if _, done := known[chain]; !done {
				for _, rule := range t.chains[chain] {
					known[chain]++
					if words := strings.Fields(rule); len(words) > 1 && slices.Contains([]string{"jump", "goto"}, words[len(words)-2]) {
						known[chain] += paths(words[len(words)-1])
					}
				}
			}
			return known[chain]
		}
		for _, rules := range t.chains {
			c[nftRules] += 1 + len(rules)
			c[nftSets] += strings.Count(strings.Join(rules, " "), "@"+peerPrefix)
		}
		sets := 0
		for name, s := range t.sets {
			if strings.HasPrefix(name, peerPrefix) {
				sets++
			}
			c[nftElements] += len(s.elements)
			for _, verdict := range s.elements {
				c[nftPaths] += paths(strings.TrimPrefix(verdict, "goto "))
			}
		}
		c[nftSets] = max(c[nftSets], sets)
		return c
	}
	closed := rules{local: r.local, isolated: map[direction]map[netip.Addr][]*policy{ingress: {}, egress: {}}}
	for d, pods := range r.isolated {
		for address := range pods {
			closed.isolated[d][address] = nil
		}
	}
	c := measure(r)
	for i, base := range measure(closed) {
		c[i] -= base
	}
	return c
}

// checkBound fails unless r is within the bound of docs/manual/policies.md.
func (f *fixture) checkBound(t *testing.T, r rules) {
	t.Helper()
	n, l, a := 0, 0, len(f.pods)
	for _, namespace := range f.namespaces {
		if slices.ContainsFunc(f.policies, func(p *networkingv1.NetworkPolicy) bool { return p.Namespace == namespace.Name }) {
			n++
			for _, p := range f.pods {
				if p.Namespace == namespace.Name && p.Spec.NodeName == "here" {
					l++
				}
			}
		}
	}
	loans := min(n, 3)
	bound := cost{
		nftRules: 500*l + 40_000*loans, nftSets: 40*l + 4000*loans,
		nftElements: 1000*l + 2*a*n + (100_000+8*a)*loans, nftPaths: 20_000*l + 10_000_000*loans,
	}
	got := count(r)
	t.Logf("output %v, bound %v", got, bound)
	for i := range resources {
		if got[i] > bound[i] {
			t.Errorf("%d %s, want at most %d", got[i], i, bound[i])
		}
	}
}

func reaches(r rules, from, to netip.Addr, port uint16) bool {
	return r.allow(connection{protocol: unix.IPPROTO_TCP, from: from, to: netip.AddrPortFrom(to, port)})
}

// TestBudgetBoundsAttacks also checks that the attacker stays isolated and is reported, and that a newer namespace keeps its rules.
func TestBudgetBoundsAttacks(t *testing.T) {
	for _, c := range []struct {
		name   string
		limit  resource
		attack func(f *fixture)
	}{
		{"policies times pods", nftRules, func(f *fixture) {
			f.addPods("evil", "here", 49)
			for range 5000 {
				f.addPolicy("evil", nil, nil).Spec.Ingress[0].Ports = ports{port(0)}
			}
		}},
		{"pods times peers times ports", nftPaths, func(f *fixture) {
			f.addPods("evil", "here", 49)
			f.addPolicy("evil", times(2000, block), times(2000, port))
		}},
		{"selectors times pods", nftElements, func(f *fixture) {
			f.addPods("evil", "elsewhere", 1000)
			f.addPolicy("evil", times(900, everyPod), ports{port(0)})
		}},
		{"named ports times pods", nftElements, func(f *fixture) {
			f.addPods("evil", "elsewhere", 500, times(500, containerPort)...)
			f.addPolicy("evil", nil, times(500, portByName))
		}},
		{"sets", nftSets, func(f *fixture) { f.addPolicy("evil", times(1500, oneApp), nil) }},
		{"uses of one set", nftSets, func(f *fixture) { f.addPolicy("evil", slices.Repeat(peers{oneApp(0)}, 9000), nil) }},
		{"exceptions", nftRules, func(f *fixture) { f.addPolicy("evil", blockWithout(50_000), nil) }},
		{"values times pods", steps, func(f *fixture) {
			f.addPods("evil", "elsewhere", 1000)
			f.addPolicy("evil", peers{{PodSelector: matchAll(0, 20_000)}}, ports{port(0)})
		}},
		{"values times namespaces", steps, func(f *fixture) {
			for i := range 1000 {
				f.addPods(fmt.Sprint("empty-", i), "", 0)
			}
			f.addPolicy("evil", peers{{NamespaceSelector: matchAll(0, 20_000)}}, ports{port(0)})
		}},
		{"values of the podSelector", steps, func(f *fixture) { f.addPolicy("evil", nil, nil).Spec.PodSelector = *matchAll(0, 300_000) }},
		{"namespaces", nftRules, func(f *fixture) {
			f.addPolicy("evil", blockWithout(50_000), nil)
			wide := blockWithout(4900)
			for i := range 100 {
				f.addPods(fmt.Sprint("evil-", i), "here", 1)
				f.addPolicy(fmt.Sprint("evil-", i), wide, nil)
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var f fixture
			evil := f.addPods("evil", "here", 1)
			c.attack(&f)
			r := f.compile()
			f.checkBound(t, r)
			if got := r.warnings["evil"]; !strings.Contains(got, "policy-") || !strings.Contains(got, c.limit.String()) {
				t.Errorf("warning %q, want a policy and %q", got, c.limit)
			}
			if reaches(r, netip.MustParseAddr("12.0.0.1"), evil, 9999) {
				t.Error("the attacker's pod is open")
			}

			shop := f.addPods("shop", "here", 1, containerPort(7))
			f.addPolicy("shop", peers{everyPod(0), oneApp(0), block(0)}, ports{port(0), portByName(7)})
			with := f.compile()
			f.policies = f.policies[len(f.policies)-1:]
			without := f.compile()
			for d := range with.isolated {
				if got := with.isolated[d][shop]; len(got) != 1 || !reflect.DeepEqual(got, without.isolated[d][shop]) || with.warnings["shop"] != "" {
					t.Errorf("the %s rules of another namespace have changed; warning %q", d, with.warnings["shop"])
				}
			}
		})
	}
}

// Allocations stand for the compiler's work: ten times the policies must not cost ten times as much, once the budget is used up.
func TestBudgetBoundsWork(t *testing.T) {
	allocated := func(policies int) uint64 {
		var f fixture
		f.addPods("evil", "here", 10)
		f.addPods("evil", "elsewhere", 1000)
		selector, from := matchAll(0, 5000), times(200, everyPod)
		for range policies {
			f.addPolicy("evil", from, nil).Spec.PodSelector = *selector
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f.compile()
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if few, many := allocated(50), allocated(500); many > 2*few {
		t.Errorf("50 policies allocate %d bytes, and 500 allocate %d", few, many)
	}
}

func TestOnePodCannotFillTheSetOfANamedPort(t *testing.T) {
	var f fixture
	shop, db := f.addPods("shop", "here", 1), f.addPods("db", "elsewhere", 1, containerPort(9), containerPort(0))
	f.addPods("evil", "elsewhere", 30, times(5000, func(i int) corev1.ContainerPort {
		return corev1.ContainerPort{Name: "port-0", Protocol: "TCP", ContainerPort: int32(1 + i)}
	})...)
	f.addPolicy("shop", nil, ports{portByName(0)})
	r := f.compile()
	f.checkBound(t, r)
	if !reaches(r, shop, db, 1) || reaches(r, shop, db, 10) {
		t.Errorf("want only the named port of db to be open; warnings: %v", r.warnings)
	}
}

func TestOlderObjectsKeepTheirBudget(t *testing.T) {
	var f fixture
	first := f.addPods("z", "here", 1)
	f.addPolicy("z", times(15_000, block), nil)
	for _, namespace := range []string{"a", "b", "c", "d", "z"} {
		f.addPods(namespace, "here", 1)
		f.addPolicy(namespace, blockWithout(19_000), nil).Name = "new"
	}
	slices.Reverse(f.policies)
	slices.Reverse(f.namespaces)
	r := f.compile()
	if !reaches(r, netip.MustParseAddr("11.0.0.1"), first, 80) || !strings.Contains(r.warnings["z"], "the policy new ") {
		t.Errorf("want the oldest policy of the oldest namespace to apply; warnings: %v", r.warnings)
	}
	if !strings.Contains(r.warnings["d"], "reserve") {
		t.Errorf("warning %q, want it to name the reserve", r.warnings["d"])
	}
}

func TestLargeClustersFitTheBudget(t *testing.T) {
	for name, build := range map[string]func(f *fixture){
		"200 policies for all pods": func(f *fixture) {
			f.addPods("shop", "here", 220) // as many addresses as with dual stack
			for i := range 200 {
				f.addPolicy("shop", peers{oneApp(i), block(i)}, ports{port(i), port(i + 1)})
			}
		},
		"a policy for each of 2000 applications": func(f *fixture) {
			f.addPods("shop", "here", 110)
			f.addPods("shop", "elsewhere", 5000)
			for i := range 2000 {
				f.addPolicy("shop", times(5, func(j int) networkingv1.NetworkPolicyPeer { return oneApp(5*i + j) }), ports{port(i)}).Spec.PodSelector =
					*oneApp(i).PodSelector
			}
		},
		"a long list of addresses": func(f *fixture) {
			f.addPods("shop", "here", 1)
			f.addPolicy("shop", times(9900, block), times(5, port))
		},
		"110 namespaces with the same wide selectors": func(f *fixture) {
			f.addPods("rest", "elsewhere", 10_000, containerPort(0))
			for i := range 110 {
				f.addPods(fmt.Sprint("team-", i), "here", 1)
				f.addPolicy(fmt.Sprint("team-", i), times(5, everyPod), ports{portByName(0)})
			}
		},
	} {
		var f fixture
		build(&f)
		if r := f.compile(); len(r.warnings) > 0 {
			t.Errorf("%s: %v", name, r.warnings)
		}
	}
}

// TestOutputNeverExceedsWhatWasPaid compiles random policies with small random budgets, so that each limit is reached in all kinds of places.
func TestOutputNeverExceedsWhatWasPaid(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		var f fixture
		f.addPods("shop", "here", 1+random.IntN(8), times(random.IntN(4), containerPort)...)
		f.addPods("shop", "elsewhere", random.IntN(20), times(random.IntN(4), containerPort)...)
		for range 1 + random.IntN(8) {
			np := f.addPolicy("shop", times(random.IntN(4), func(int) networkingv1.NetworkPolicyPeer {
				i := random.IntN(10)
				return peers{everyPod(i), oneApp(i), block(i), blockWithout(i)[0], {}}[random.IntN(5)]
			}), times(random.IntN(4), func(int) networkingv1.NetworkPolicyPort {
				return ports{port(random.IntN(5)), portByName(random.IntN(5)), {}}[random.IntN(3)]
			}))
			np.Spec.Ingress = slices.Repeat(np.Spec.Ingress, random.IntN(4))
			np.Spec.PolicyTypes[1] = np.Spec.PolicyTypes[random.IntN(2)]
			if random.IntN(2) == 0 {
				np.Spec.PodSelector = *oneApp(random.IntN(8)).PodSelector
			}
		}
		all := endpoints("here", f.pods, nil)
		local := slices.DeleteFunc(slices.Clone(all), func(e endpoint) bool { return !e.local })
		b := &budget{limit: cost{random.IntN(400), random.IntN(100), random.IntN(200), random.IntN(3000), random.IntN(10_000)}}
		r := rules{isolated: map[direction]map[netip.Addr][]*policy{ingress: {}, egress: {}}}
		newCompiler(newResolver(f.namespaces, all), "shop", local, b).addPolicies(r, f.policies)
		for i, got := range count(r) {
			if got > b.used[i] || b.used[i] > b.limit[i] {
				t.Errorf("seed %d: %d %s, paid %d, limit %d", seed, got, resource(i), b.used[i], b.limit[i])
			}
		}
		full := f.compile()
		for _, from := range all {
			for _, to := range all {
				for p := range uint16(6) {
					if reaches(r, from.address, to.address, p) && !reaches(full, from.address, to.address, p) {
						t.Fatalf("seed %d: a small budget opens the port %d of %s to %s", seed, p, to.address, from.address)
					}
				}
			}
		}
	}
}

func TestOverBudgetIsLoggedOnce(t *testing.T) {
	var log bytes.Buffer
	defer klog.CaptureState().Restore()
	klog.LogToStderr(false)
	klog.SetOutputBySeverity("INFO", io.Discard)
	klog.SetOutputBySeverity("WARNING", &log)
	n := newNode(t)
	n.localPod("web", 2)
	n.enforce("wide", toWeb+", ingress: [{ports: ["+strings.Repeat("{},", 50_000)+"]}]")
	n.settle()
	n.stop()
	if got := log.String(); strings.Count(got, "namespace shop allow less than they say") != 1 || !strings.Contains(got, "the policy wide") {
		t.Errorf("want one warning about the policy shop/wide, got:\n%s", got)
	}
}
