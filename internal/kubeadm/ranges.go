package kubeadm

import (
	"cmp"
	"net/netip"
	"strings"
)

// ranges sets the DNS domain and the ranges of pods and Services. With dual-stack, every node needs two addresses.
func (r *reading) ranges() {
	from, to := r.config.Networking, &r.cluster.Network
	to.DNS = cmp.Or(from.DNSDomain, "cluster.local")
	if from.PodSubnet != "" { // many networks have ranges of their own
		to.Pods, to.SecondaryPods = r.parseRanges("podSubnet", from.PodSubnet)
	}
	to.Services, to.SecondaryServices = r.parseRanges("serviceSubnet", from.ServiceSubnet)
	if to.Pods.IsValid() && to.Services.IsValid() && to.SecondaryPods.IsValid() != to.SecondaryServices.IsValid() {
		r.refuse(newCluster, "only one of its podSubnet and serviceSubnet is of two families")
		return
	}
	for i, n := range r.cluster.Nodes {
		if !to.IsDualStack() {
			r.cluster.Nodes[i].SecondaryAddress = netip.Addr{}
		} else if !n.SecondaryAddress.IsValid() {
			r.add(n.Name, Finding{What: "the cluster is dual-stack, and the Node has an InternalIP of only one family", Refused: true,
				Remedy: "give its kubelet both addresses: add --node-ip=FIRST,SECOND to /var/lib/kubelet/kubeadm-flags.env, and restart it"})
		}
	}
}

const newCluster = "make a cluster with Slipway and move the workloads: the ranges of a cluster cannot be changed"

// parseRanges parses the named field of kubeadm's configuration, which has one range, or two with a comma between them.
func (r *reading) parseRanges(name, text string) (primary, secondary netip.Prefix) {
	if text == "" {
		r.refuse(newCluster, "it has no %s", name)
		return primary, secondary
	}
	var ranges [2]netip.Prefix
	for i, item := range strings.SplitN(text, ",", len(ranges)) {
		p, err := netip.ParsePrefix(strings.TrimSpace(item))
		if err != nil {
			r.refuse("see the ConfigMap kube-system/kubeadm-config", "its %s is %q, which is no range", name, text)
			return primary, secondary
		}
		ranges[i] = p.Masked()
	}
	return ranges[0], ranges[1]
}
