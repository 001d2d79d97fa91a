package diagnose

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
)

// releaseAddresses deletes the leases of the host-local plugin that name no sandbox. It spares new ones, whose sandbox
// may be starting. It deletes none if crictl fails.
const releaseAddresses = `pods=$(crictl pods -q) && find ` + layout.PodAddresses +
	` -name '*.*.*.*' -mmin +5 ! -exec grep -qF "$pods" {} \; -delete`

// checkPodAddresses finds nodes whose new pods get no address, and tells a range that is too small from a leak.
func checkPodAddresses(e *Evidence) (out []*finding) {
	used, refusals := map[string]int{}, map[string]string{}
	for i := range e.Pods.Items {
		switch p := &e.Pods.Items[i]; {
		case ended(p) || p.Spec.HostNetwork || p.Spec.NodeName == "":
		case p.Status.PodIP != "":
			used[p.Spec.NodeName]++
		default:
			why := e.lastWarning(p, "FailedCreatePodSandBox")
			if at := strings.Index(why, "no IP addresses available"); at >= 0 {
				refusals[p.Spec.NodeName] = "pod " + id(p) + ": " + why[at:]
			}
		}
	}
	for _, n := range e.Nodes.Items {
		cidr, err := netip.ParsePrefix(n.Spec.PodCIDR)
		if refusals[n.Name] == "" || err != nil || !cidr.Addr().Is4() {
			continue
		}
		if strings.HasSuffix(refusals[n.Name], "-"+cidr.Addr().Next().String()) { // flannel has closed the range
			continue
		}
		size := 1<<(32-cidr.Bits()) - 3 // without the network, the gateway and the broadcast address
		f := failure(cni.of(n.Name), "addresses of former pods have leaked, and new pods get none").
			seen(fmt.Sprintf("pods use %d of the %d addresses of %s", used[n.Name], size, cidr), refusals[n.Name])
		switch {
		case used[n.Name] >= size*9/10: // the others may belong to pods that start or end
			f.What = "pods use all addresses of the node's range"
			f.fix("move pods to other nodes, and lower the kubelet's max_pods to %d", size)
		case e.Status != nil && e.Status.Network != nil: // it is Slipway's pod network
			f.fix("on the machine: %s", releaseAddresses)
		default:
			f.fix("delete the leases of the pods that are gone; most pod networks keep them in /var/lib/cni/networks")
		}
		out = append(out, f)
	}
	return out
}
