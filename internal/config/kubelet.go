package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/zclconf/go-cty/cty"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Kubelet holds the kubelet blocks. The attributes of the block without a label apply to every node, and the overlays
// override them.
type Kubelet struct {
	MaxPods                     int               // 0: the kubelet's default
	EvictionHard                map[string]string // by signal; the others keep the kubelet's defaults
	ImageGCHighThresholdPercent int               // 0: the kubelet's default
	ImageGCLowThresholdPercent  int
	PodPidsLimit                int      // processes and threads of one pod; 0: Slipway's default
	NoReserve                   bool     // reserve = false: nodes reserve no memory and CPU for the system by default
	Overlays                    Overlays // fields of KubeletConfiguration
}

// DefaultPodPidsLimit is the default limit of processes and threads in one pod. Without a limit, a pod that keeps
// starting processes takes the whole machine down. The other defaults of the kubelet block are the kubelet's own.
const DefaultPodPidsLimit = 4096

// EvictionSignals returns the signals that the kubelet can watch.
// https://kubernetes.io/docs/concepts/scheduling-eviction/node-pressure-eviction/
func EvictionSignals() []string {
	return []string{
		"memory.available", "nodefs.available", "nodefs.inodesFree", "imagefs.available", "imagefs.inodesFree",
		"containerfs.available", "containerfs.inodesFree", "pid.available", "allocatableMemory.available",
	}
}

// The kubelet's own thresholds, needed when the file sets only one of the two.
const (
	kubeletImageGCHigh = 85
	kubeletImageGCLow  = 80
)

// readKubelet reads one kubelet block.
func (d *draft) readKubelet(g NodeGroup, s hclfile.Section) {
	if g.Name == "" {
		d.Kubelet = readKubeletAttributes(s)
	}
	for _, name := range s.Attributes() {
		if g.Name != "" && s.Has(name) && name != "nodes" && name != "config" {
			d.Errorf(s.NameAt(name), "Attribute for all nodes", "%s belongs in the kubelet block without a label. Here, set the kubelet's own field in config, such as config = { maxPods = 200 }.", name)
		}
	}
	d.Kubelet.Overlays = append(d.Kubelet.Overlays, readOverlay(g, s)...)
}

func readKubeletAttributes(s hclfile.Section) (k Kubelet) {
	if reserve, ok := s.Bool("reserve"); ok {
		k.NoReserve = !reserve
	}
	// A node's part of the pods' range is a /24, of which the network and the bridge need a few.
	k.MaxPods, _ = s.Int("max_pods", 1, 250, "max_pods")
	k.PodPidsLimit, _ = s.Int("pod_pids_limit", 64, 4<<20, "Processes and threads of one pod")
	high, highOK := s.Int("image_gc_high_threshold_percent", 1, 100, "A percentage of the disk")
	low, lowOK := s.Int("image_gc_low_threshold_percent", 1, 100, "A percentage of the disk")
	k.ImageGCHighThresholdPercent, k.ImageGCLowThresholdPercent = high, low
	if !highOK {
		high = kubeletImageGCHigh
	}
	if !lowOK {
		low = kubeletImageGCLow
	}
	if (highOK || lowOK) && low >= high {
		at := "image_gc_low_threshold_percent"
		if !lowOK {
			at = "image_gc_high_threshold_percent"
		}
		s.Errorf(s.At(at), "Image thresholds crossed", "Images are removed from %d %% down to %d %% of the disk, so the low threshold must be the lower (the kubelet's own are %d and %d). Set both.",
			high, low, kubeletImageGCHigh, kubeletImageGCLow)
	}
	pairs, given := s.Pairs("eviction_hard")
	if given {
		k.EvictionHard = map[string]string{}
	}
	for _, p := range pairs {
		if !slices.Contains(EvictionSignals(), p.Key) {
			s.Errorf(p.At, "Unknown eviction signal", "The kubelet watches no %q.%s It watches %s.", p.Key, hclfile.Suggest(p.Key, EvictionSignals()), hclfile.AnyOf(EvictionSignals()))
			continue
		}
		if wrong := ThresholdProblem(p.Value); wrong != "" {
			s.Errorf(p.At, "Bad eviction threshold", "%q for %s %s.", p.Value, p.Key, wrong)
			continue
		}
		k.EvictionHard[p.Key] = p.Value
	}
	return k
}

// ThresholdProblem returns the end of a sentence that says why v is no eviction threshold, or "" if it is one.
func ThresholdProblem(v string) string {
	const expected = "is neither a share such as \"5%\" nor an amount such as \"100Mi\""
	if share, ok := strings.CutSuffix(v, "%"); ok {
		f, err := strconv.ParseFloat(share, 64)
		if err != nil {
			return expected
		}
		if !(f >= 0 && f < 100) {
			return fmt.Sprintf("is out of range: a share is from 0%% to less than 100%%")
		}
		return ""
	}
	if len(v) > 32 { // no amount is longer, and parsing one is not linear
		return expected
	}
	q, err := resource.ParseQuantity(v)
	if err != nil || q.Sign() < 0 {
		return expected
	}
	return ""
}

func (w writer) kubelet(k Kubelet) {
	groups := k.Overlays
	w.settings("kubelet", func(b writer) {
		b.number("max_pods", k.MaxPods)
		b.pairs("eviction_hard", k.EvictionHard)
		b.number("image_gc_high_threshold_percent", k.ImageGCHighThresholdPercent)
		b.number("image_gc_low_threshold_percent", k.ImageGCLowThresholdPercent)
		b.number("pod_pids_limit", k.PodPidsLimit)
		if k.NoReserve {
			b.body.SetAttributeValue("reserve", cty.False)
		}
		if len(groups) > 0 && groups[0].Name == "" {
			b.object("config", groups[0].Config)
			groups = groups[1:]
		}
	})
	w.overlays("kubelet", groups)
}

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
