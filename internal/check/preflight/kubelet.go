package preflight

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
	kubeletv1 "k8s.io/kubelet/config/v1beta1"

	"github.com/slipway/slipway/internal/base/layout"
)

// kubeletSettings refuses fields of the kubelet blocks that do not fit each other or the machine. The kubelet would not
// start with them.
func (j *judge) kubeletSettings() {
	const block = " in the kubelet block"
	f := j.machine.Facts
	var k kubeletv1.KubeletConfiguration
	overlay := j.cluster.Kubelet.OverlayFor(j.machine.Node, f.CPUs, f.MemoryBytes)
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(overlay, &k); err != nil {
		j.fail("correct config"+block, "the kubelet's settings cannot be read: %v", err)
		return
	}
	reservedCPUs, _ := parseCPUs(k.ReservedSystemCPUs)
	cpu := total(0, k.SystemReserved["cpu"], k.KubeReserved["cpu"])
	if !reservedCPUs.IsEmpty() {
		cpu = float64(reservedCPUs.Size())
	}
	if online, _ := parseCPUs(f.OnlineCPUs); !online.IsEmpty() && !reservedCPUs.IsSubsetOf(online) {
		j.fail("correct reservedSystemCPUs"+block, "reservedSystemCPUs is %q, and the machine has the CPUs %s", k.ReservedSystemCPUs, online)
	} else if !online.IsEmpty() && cpu >= float64(online.Size()) {
		j.fail("reserve less"+block, "the kubelet would reserve %g of the machine's %d CPUs, so no pod would fit", cpu, online.Size())
	}
	threshold := cmp.Or(j.cluster.Kubelet.HardEviction(j.machine.Node)["memory.available"], "0")
	memory := total(f.MemoryBytes, k.SystemReserved["memory"], k.KubeReserved["memory"], threshold)
	if f.MemoryBytes > 0 && memory >= float64(f.MemoryBytes) && len(j.cluster.Kubelet.Overlays)+len(j.cluster.Kubelet.EvictionHard) > 0 {
		j.fail("reserve less, or lower the threshold"+block, "the kubelet's reservations and its eviction threshold take %.0f MiB, "+
			"and the machine has %d MiB of memory", memory/(1<<20), f.MemoryBytes>>20)
	}
	limitedSwap := k.MemorySwap.SwapBehavior == "LimitedSwap"
	for _, rule := range []struct {
		broken       bool
		what, remedy string
	}{
		{k.CPUManagerPolicy == "static" && cpu == 0, `cpuManagerPolicy "static" needs a reserved CPU`, `add reservedSystemCPUs = "0"`},
		{k.CPUManagerPolicy != "static" && len(k.CPUManagerPolicyOptions) > 0, "cpuManagerPolicyOptions need the static policy", `add cpuManagerPolicy = "static"`},
		{k.MemoryManagerPolicy == kubeletv1.StaticMemoryManagerPolicy && math.Abs(reservedMemory(&k)-memory) >= 1,
			fmt.Sprintf(`memoryManagerPolicy "Static" needs reservedMemory of %.0f bytes in all: the reservations and the eviction threshold`, memory), "correct reservedMemory"},
		{slices.ContainsFunc(slices.Collect(maps.Keys(k.EvictionSoft)), func(signal string) bool { return k.EvictionSoftGracePeriod[signal] == "" }),
			"a signal of evictionSoft has no grace period", "add it to evictionSoftGracePeriod"},
		{limitedSwap && !j.cluster.Kubelet.AllowsSwap(j.machine.Node), "LimitedSwap has no effect, because apply turns swap off", "add failSwapOn = false"},
		{f.Cgroup == 1 && (limitedSwap || overlay["failCgroupV1"] == true || overlay["singleProcessOOMKill"] == false),
			"LimitedSwap, failCgroupV1 = true and singleProcessOOMKill = false need cgroup version 2, and the machine has version 1", "remove them"},
	} {
		if rule.broken {
			j.fail(rule.remedy+block, "%s", rule.what)
		}
	}
	network, flags := j.cluster.Network, j.cluster.Flags[layout.ControllerManager]
	for _, pods := range network.PodRanges() {
		room := 250
		if pods.Addr().Is6() {
			room = 500
		} else if flags["node-cidr-mask-size"]+flags["node-cidr-mask-size-ipv4"] != "" {
			continue
		}
		if int(k.MaxPods) > room && network.HasOwnPlugin() {
			j.warn("lower maxPods"+block, "maxPods is %d, and the node has addresses for about %d pods", k.MaxPods, room)
		}
	}
}

// total returns the sum of quantities and of percentages of capacity. It ignores other texts.
func total(capacity int64, amounts ...string) (sum float64) {
	for _, text := range amounts {
		if share, ok := strings.CutSuffix(text, "%"); ok {
			percent, _ := strconv.ParseFloat(share, 64)
			sum += float64(capacity) * percent / 100
		} else if isAmount(text) {
			q := resource.MustParse(text)
			sum += q.AsApproximateFloat64()
		}
	}
	return sum
}

// reservedMemory returns the bytes that k reserves on all NUMA nodes.
func reservedMemory(k *kubeletv1.KubeletConfiguration) (bytes float64) {
	for _, r := range k.ReservedMemory {
		bytes += r.Limits.Memory().AsApproximateFloat64()
	}
	return bytes
}
