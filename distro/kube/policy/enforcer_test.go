package policy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestANewPodHasItsRulesAtOnce(t *testing.T) {
	n := newNode(t)
	cart := n.remotePod("shop", "cart", 2)
	n.put("test", onlyDB)
	web := n.localPod("web", 2)
	cart.expect(false, web.addresses[0], "udp/80")
	n.localPod("db", 3).expect(true, web.addresses[0], "udp/80")

	unknown := newHost(t, 0, 4)
	n.attach("not-in-the-api", unknown)
	cart.expect(false, unknown.addresses[0], "udp/80")
}

func TestNoPodStartsInAFormerRange(t *testing.T) {
	n := newNode(t)
	var asked request
	must(t, json.Unmarshal([]byte(`{"Pod": {"Namespace": "shop", "Name": "web"},
		"Result": {"ips": [{"address": "10.244.7.2/24"}],
		"interfaces": [{"name": "cni0"}, {"name": "veth0"},
		{"name": "eth0", "mac": "02:00:00:00:07:02", "sandbox": "/x"}]}}`), &asked))
	err := n.enforcer.admit(t.Context(), asked)
	if err == nil || !strings.Contains(err.Error(), "pod range 10.244.0.0/24") {
		t.Errorf("got %v", err)
	}
}

// The API still has the addresses of pods that have ended, and of pods from before a reboot.
func TestAnAddressDoesNotInheritRights(t *testing.T) {
	n := newNode(t)
	web, near, far := n.localPod("web", 2), n.localPod("near", 3), n.remotePod("shop", "far", 2)
	stale, ended := newPod("shop", "db", "here", near.addresses[0]), newPod("shop", "db", "elsewhere", far.addresses[0])
	ended.Name, ended.Status.Phase = "job", corev1.PodSucceeded
	must(t, errors.Join(n.api.Tracker().Add(stale), n.api.Tracker().Add(ended)))
	n.enforce("test", onlyDB)
	near.expect(false, web.addresses[0], "tcp/80")
	far.expect(false, web.addresses[0], "tcp/80")
}

func TestAPeerLosesItsLabel(t *testing.T) {
	n := newNode(t)
	web, db := n.localPod("web", 2), n.remotePod("shop", "db", 2)
	n.enforce("test", onlyDB)
	open := db.connect(web.addresses[0], "tcp/80")
	pod := newPod("shop", "db", "elsewhere", db.addresses[:]...)
	pod.Labels = nil
	_, err := n.api.CoreV1().Pods("shop").Update(t.Context(), pod, metav1.UpdateOptions{})
	must(t, err)
	n.eventually(func() error {
		if exchange(open, patience) == nil {
			return errors.New("the connection goes on")
		}
		return nil
	})
}

func TestRulesOutliveTheEnforcerAndAFlush(t *testing.T) {
	n := newNode(t)
	web, db, cart := n.localPod("web", 2), n.localPod("db", 3), n.localPod("cart", 4)
	n.enforce("test", onlyDB)
	open := db.connect(web.addresses[0], "tcp/80")
	tables := func(want int) func() error {
		return func() error {
			if out := shell(t, "nft list ruleset"); strings.Count(out, tableName) != want || want > 0 && !strings.Contains(out, "jump ingress") {
				return fmt.Errorf("want %d tables with rules:\n%s", want, out)
			}
			return nil
		}
	}
	for _, disturb := range []func(){n.stop, n.start, func() { shell(t, "nft flush table inet %s", tableName) }, func() { shell(t, "nft flush ruleset") }} {
		disturb()
		n.eventually(tables(2))
		cart.expect(false, web.addresses[0], "tcp/80")
		must(t, exchange(open, patience))
	}
	n.stop()
	must(t, Remove(t.Context()))
	must(t, tables(0)())
	n.start()
	must(t, n.api.NetworkingV1().NetworkPolicies("shop").Delete(t.Context(), "test", metav1.DeleteOptions{}))
	n.settle()
	must(t, tables(2)())
	cart.expect(true, web.addresses[0], "tcp/80")
}

// TestNoPacketIsLostWhileRulesChange uses UDP, which sends nothing twice. One stream keeps its connection, the other opens one for each packet.
func TestNoPacketIsLostWhileRulesChange(t *testing.T) {
	n := newNode(t)
	web, db := n.localPod("web", 2), n.remotePod("shop", "db", 2)
	n.enforce("test", onlyDB)
	open := db.connect(web.addresses[0], "udp/80")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var streams errgroup.Group
	var kept, fresh int
	streams.Go(func() (err error) {
		for ; err == nil && ctx.Err() == nil; kept++ {
			err = exchange(open, patience)
		}
		return err
	})
	streams.Go(func() error {
		for ; !t.Failed() && ctx.Err() == nil; fresh++ {
			db.expect(true, web.addresses[0], "udp/80")
			time.Sleep(time.Millisecond)
		}
		return nil
	})
	for i := range 50 {
		n.enforce("test", fmt.Sprintf("%s, ingress: [{from: [{podSelector: {matchExpressions: [{key: app, operator: In, values: [db, pod-%d]}]}}]}]", toWeb, i))
		n.localPod(fmt.Sprint("pod-", i), 10+i)
	}
	stop()
	must(t, streams.Wait())
	t.Logf("during 50 changes of a policy and 50 new pods, %d packets of one connection and %d new connections were answered", kept, fresh)
}
