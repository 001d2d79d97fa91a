package firewall

import (
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

func oneNode(name, address string) members {
	return members{nodes: map[string]netip.Addr{name: netip.MustParseAddr(address)}}
}

func TestMembersAreAdmittedAtOnceAndRemovedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read := make(chan members)
		var mu sync.Mutex
		var written []string
		fail := errors.New("ufw is busy")
		go admit(t.Context(), machine.Machine{}, read, func(a admission) (err error) {
			mu.Lock()
			defer mu.Unlock()
			written = append(written, fmt.Sprint(a.groups[node.Nodes]))
			err, fail = fail, nil
			return err
		})
		after := func(d time.Duration, want ...string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			if !slices.Equal(written, want) {
				t.Errorf("written %v, want %v", written, want)
			}
			written = nil
		}
		after(time.Hour) // without the API, the saved members stay
		read <- oneNode("w-1", "10.0.0.1")
		after(2*retryInterval, "[10.0.0.1/32]", "[10.0.0.1/32]")
		read <- oneNode("w-2", "10.0.0.2")
		after(leaveGrace/2, "[10.0.0.1/32 10.0.0.2/32]")
		after(leaveGrace, "[10.0.0.2/32]")
		after(time.Hour)
		for _, last := range "345" { // a kubelet tries to have many addresses admitted
			read <- oneNode("w-2", "10.0.0."+string(last))
		}
		after(addressHold/2, "[10.0.0.2/32 10.0.0.3/32]")
		after(time.Hour, "[10.0.0.3/32 10.0.0.5/32]", "[10.0.0.5/32]")
	})
}

func TestANodeAdmitsOneAddressAndNoControlPlane(t *testing.T) {
	withAddresses := func(addresses ...string) any {
		n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint(addresses), Labels: map[string]string{layout.ControlPlaneRole: ""}}}
		n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeExternalIP, Address: "192.0.2.1"}}
		for _, a := range addresses {
			n.Status.Addresses = append(n.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: a})
		}
		return n
	}
	got, err := new(watcher).membersOf([]any{
		withAddresses("10.0.0.1", "10.0.0.2"), withAddresses(), withAddresses("0.0.0.0"), withAddresses("0.0.0.0/0"),
		withAddresses("any; reboot"),
	}, nil)
	want := oneNode("[10.0.0.1 10.0.0.2]", "10.0.0.1")
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

func TestDeclarationEndsTheWait(t *testing.T) {
	const cluster = "cluster \"a\" { kubernetes = \"1.30.3\" }\nnode \"cp\" {\nrole = \"control-plane\"\naddress = \"10.0.0.1\"\n}\n"
	var w watcher
	for settings, want := range map[string]bool{"": false, "firewall { restrict = false }": false, "firewall { restrict = true }": true} {
		got, err := w.membersOf(nil, []any{&corev1.ConfigMap{Data: map[string]string{components.DeclarationKey: cluster + settings}}})
		if err != nil || got.restricted != want || len(got.declared[node.ControlPlanes]) != 1 {
			t.Errorf("%q: got %+v, %v; want one control plane, and restricted: %t", settings, got, err, want)
		}
	}
}
