package policy

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	corev1 "k8s.io/api/core/v1"
)

// BenchmarkScale has 1,000 pods, 100 of them on this node, and 200 policies. All are in one namespace, and every policy selects a pod of this node.
// docs/design/network.md has the command.
func BenchmarkScale(b *testing.B) {
	n := newNode(b)
	server, client := n.localPod("pod-0", 2), n.remotePod("shop", "pod-100", 2)
	for i := 1; i < 100; i++ {
		n.localPod(fmt.Sprint("pod-", i), 2+i)
	}
	remote := func(i int) *corev1.Pod {
		p := newPod("shop", fmt.Sprint("pod-", i), "elsewhere", addressesOf(2+i/200, 2+i%200)[0])
		p.Labels["team"] = fmt.Sprint("team-", i%50)
		return p
	}
	for i := 101; i < 1000; i++ {
		must(b, n.api.Tracker().Add(remote(i)))
	}
	traffic := func(when string) {
		open := client.connect(server.addresses[0], "tcp/80")
		measure(b, "round trip "+when, func(int) { must(b, exchange(open, patience)) })
		measure(b, "new connection "+when, func(int) { client.expect(true, server.addresses[0], "tcp/80") })
		must(b, netlink.ConntrackTableFlush(netlink.ConntrackTable))
	}
	traffic("without policies")
	policy := func(i, port int) {
		kind, rule := "Ingress", "ingress: [{from"
		if i >= 100 {
			kind, rule = "Egress", "egress: [{to"
		}
		n.enforce(fmt.Sprint("policy-", i), fmt.Sprintf(`podSelector: {matchLabels: {app: pod-%d}}, policyTypes: [%s], %s:
			[{podSelector: {matchLabels: {team: team-%d}}}, {podSelector: {matchLabels: {app: pod-%d}}}], ports: [{port: %d}]}]`, i%100, kind, rule, i%50, 100+i, port))
	}
	for i := range 200 {
		policy(i, 80)
	}
	traffic("with policies")
	measure(b, "a second at rest", func(int) { time.Sleep(time.Second) })
	measure(b, "a policy changes", func(i int) { policy(1, 1000+i) })
	measure(b, "a pod starts elsewhere", func(i int) {
		must(b, n.enforcer.cluster.pods.GetStore().Add(remote(1000+i)))
		must(b, n.enforcer.sync(b.Context()))
	})
	measure(b, "a pod starts here", func(i int) { n.attach(fmt.Sprint("pod-", 1+i%2), server) })
	measure(b, "the enforcer starts", func(int) { n.stop(); n.start() })
}

// measure also reports the processor time, that of nft included.
func measure(b *testing.B, name string, do func(i int)) {
	used := func() (total int64) {
		for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
			var usage syscall.Rusage
			must(b, syscall.Getrusage(who, &usage))
			total += usage.Utime.Nano() + usage.Stime.Nano()
		}
		return total
	}
	b.Run(name, func(b *testing.B) {
		before := used()
		for i := 0; b.Loop(); i++ {
			do(i)
		}
		b.ReportMetric(float64(used()-before)/float64(b.N), "cpu-ns/op")
	})
}
