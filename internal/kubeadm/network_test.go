package kubeadm

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/client-go/kubernetes/fake"

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// TestOtherNetworksStay: the exported file leaves the network to the user, and says which it is.
func TestOtherNetworksStay(t *testing.T) {
	const flannel, pods = "name: kube-flannel-ds", "10.244.0.0/16"
	for told, test := range map[string]struct {
		proxy, pods string
		edit        []string
	}{
		"Calico":             {"iptables", pods, []string{flannel, "name: calico-node"}},
		"Cilium":             {"none", "", []string{flannel, "name: cilium", "name: kube-proxy}", "name: other}", "podSubnet: " + pods, "", "--cluster-cidr=" + pods, "--profiling=false", "--allocate-node-cidrs=true", "--profiling=false"}},
		"runs on no node":    {"none", pods, []string{flannel, "name: calico-node", "Scheduled: 4", "Scheduled: 0"}},
		"does not know":      {"iptables", pods, []string{flannel, "name: home-made"}},
		"wireguard":          {"iptables", pods, []string{`"vxlan"`, `"wireguard"`}},
		"VNI 7":              {"iptables", pods, []string{`"vxlan"`, `"vxlan", "VNI": 7`}},
		"without kube-proxy": {"none", pods, []string{"name: kube-proxy}", "name: other}"}},
	} {
		export := found(t, test.edit...).Convert("")
		c, findings := export.Cluster, export.Findings
		if Refused(findings) != nil || !strings.Contains(fmt.Sprint(findings), told) {
			t.Errorf("%s: %+v", told, findings)
		}
		read, err := config.ReadStored(told, config.Write(c), config.LoadOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if n := read.Network; n.HasFlannel() || n.Proxy != test.proxy || n.PodRange() != test.pods {
			t.Errorf("%s: %+v", told, n)
		}
	}
}

func TestTheUsersFlannelIsNoLeftover(t *testing.T) {
	client := &kube.Client{Typed: fake.NewClientset(FlannelDaemonSet(found(t).daemons))}
	for plugin, want := range map[string]int{config.Flannel: 1, config.None: 0} {
		if gone, err := FindLeftovers(t.Context(), client, config.Network{Plugin: plugin}); err != nil || len(gone) != want {
			t.Errorf("%s: %v, %v", plugin, gone, err)
		}
	}
}
