package config

import (
	"math/bits"
	"net/netip"
	"regexp"
	"strconv"

	"github.com/slipway/slipway/internal/base/layout"
)

// The flags of the controller manager that set the prefix length of each node's part of the pod range.
const (
	maskFlag     = "node-cidr-mask-size"
	maskFlagIPv4 = maskFlag + "-ipv4"
	maskFlagIPv6 = maskFlag + "-ipv6"
)

// nodeMasks returns the prefix length of a node's part of the pod range, by IP family. It refuses the flags with which
// the controller manager would not start, and then returns nil.
func (d *draft) nodeMasks() map[int]int {
	if !d.Network.Pods.IsValid() { // the flags are ignored
		return nil
	}
	masks, given := map[int]int{4: 24, 6: 64}, false
	primary, dualStack := familyOf(d.Network.Pods.Addr()), d.Network.SecondaryPods.IsValid()
	for _, flag := range []string{maskFlagIPv4, maskFlagIPv6, maskFlag} {
		text, set := d.Flags[layout.ControllerManager][flag]
		mask, err := strconv.ParseInt(text, 0, 32)
		if !set || (err == nil && mask == 0) { // 0 stands for the default
			continue
		}
		at := d.Places.Flags[layout.ControllerManager][flag]
		family := map[string]int{maskFlagIPv4: 4, maskFlagIPv6: 6, maskFlag: primary}[flag]
		longest := map[int]int64{4: 32, 6: 128}[family]
		if d.Network.HasOwnPlugin() {
			longest -= 2 // a node needs the addresses of its network, its bridge and a pod
		}
		switch {
		case flag == maskFlag && dualStack:
			d.Errorf(at, "One mask for two IP families",
				"With dual-stack, kube-controller-manager refuses %s. Write %s or %s.", maskFlag, maskFlagIPv4, maskFlagIPv6)
		case flag == maskFlag && given:
			d.Errorf(at, "Mask set twice", "kube-controller-manager refuses %s beside the flag for one IP family. Remove it.", maskFlag)
		case family != primary && !dualStack:
			d.Errorf(at, "Mask of another IP family", "Pods have only IPv%d, so kube-controller-manager refuses %s. Remove it.", primary, flag)
		case err != nil || mask < 0 || mask > longest:
			d.Errorf(at, "Bad mask", "%s is the prefix length of a node's pods: expected a whole number up to %d, such as %d.", flag, longest, masks[family])
		default:
			masks[family], given = int(mask), true
			continue
		}
		return nil
	}
	return masks
}

// checkPodsSize: the controller manager cuts p into one part for each node, with the prefix length mask. Of an IPv6
// range it cuts at most 16 bits of parts.
func (d *draft) checkPodsSize(p netip.Prefix, mask int) {
	need := len(d.Nodes) - len(d.withRole(LoadBalancer))
	room := 0
	if mask >= p.Bits() {
		room = 1 << min(mask-p.Bits(), 30)
	}
	switch {
	case p.Addr().Is6() && mask-p.Bits() > 16:
		d.Errorf(d.podsAt, "Range too large", "Each node gets a /%d out of the pods' range, and Kubernetes cuts at most 65536 of them. Use a /%d or smaller.", mask, mask-16)
	case room < need:
		d.Errorf(d.podsAt, "Range too small", "Each node gets a /%d out of the pods' range, and %s has room for %d; the cluster has %d. Use a shorter prefix, such as a /%d, or a longer %s for kube-controller-manager.",
			mask, p, room, need, max(mask-max(8, bits.Len(uint(need))), 1), map[int]string{4: maskFlagIPv4, 6: maskFlagIPv6}[familyOf(p.Addr())])
	}
}

// bitmapAllocator matches the feature gates with which the API server still keeps a bitmap of all Service addresses.
var bitmapAllocator = regexp.MustCompile(`\b(DisableAllocatorDualWrite|MultiCIDRServiceAllocator) *= *(?i:f|0)`)

// checkServicesSize: the API server takes at most 64 bits, and 20 with a bitmap. The cluster's DNS is the tenth address.
func (d *draft) checkServicesSize(p netip.Prefix) {
	most, total := 64, p.Addr().BitLen()
	if bitmapAllocator.MatchString(d.Flags[layout.APIServer]["feature-gates"]) {
		most = 20
	}
	switch size := total - p.Bits(); {
	case size > most:
		d.Errorf(d.servicesAt, "Range too large", "The API server takes a services range of at most %d bits. Use a /%d or smaller, such as a /%d.", most, total-most, total-16)
	case size < 4:
		d.Errorf(d.servicesAt, "Range too small", "%s has %d addresses, and the cluster's own services already need more. Use at least a /%d; a /%d leaves room to grow.", p, 1<<size, total-4, total-16)
	}
}

// checkRangeSizes judges the size of each range as the controller manager and the API server do.
func (d *draft) checkRangeSizes() {
	if masks := d.nodeMasks(); masks != nil {
		for _, p := range d.Network.PodRanges() {
			d.checkPodsSize(p, masks[familyOf(p.Addr())])
		}
	}
	for _, p := range d.Network.ServiceRanges() {
		d.checkServicesSize(p)
	}
}
