package config

import "fmt"

// OverlayFor returns the fields of KubeletConfiguration that the kubelet blocks give n, whose machine has that many
// CPUs and bytes of memory. They include the default reservation for each resource that the blocks do not reserve. The
// kubelet of a load-balancer node gets none.
func (k Kubelet) OverlayFor(n Node, cpus int, memory int64) map[string]any {
	if n.Role == LoadBalancer {
		return map[string]any{}
	}
	fields := k.Overlays.For(n)
	system, _ := fields["systemReserved"].(map[string]any)
	kube, _ := fields["kubeReserved"].(map[string]any)
	reserved := map[string]any{}
	cpuList, _ := fields["reservedSystemCPUs"].(string)
	if system["cpu"] == nil && kube["cpu"] == nil && cpuList == "" {
		reserved["cpu"] = fmt.Sprintf("%dm", min(50+10*cpus, 500))
	}
	if system["memory"] == nil && kube["memory"] == nil && fields["reservedMemory"] == nil {
		// The size is rounded up to whole GiB, because it differs a little from kernel to kernel.
		gib := (memory + 1<<30 - 1) >> 30
		reserved["memory"] = fmt.Sprintf("%dMi", min(max(64*gib, 256), 4096))
	}
	// The kubelet may turn the reservation into a limit for this cgroup, and the default is too small for that.
	cgroup, _ := fields["systemReservedCgroup"].(string)
	if !k.NoReserve && len(reserved) > 0 && cgroup == "" {
		Merge(fields, map[string]any{"systemReserved": reserved})
	}
	return fields
}

// AllowsSwap reports whether swap may stay on on n, because its kubelet has failSwapOn = false.
func (k Kubelet) AllowsSwap(n Node) bool { return k.OverlayFor(n, 0, 0)["failSwapOn"] == false }
