package config

import (
	"fmt"
	"maps"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
)

// HardEviction returns the hard eviction thresholds in effect on n, by signal: the kubelet's defaults, then
// eviction_hard, then the overlays. It omits those that are turned off.
func (k Kubelet) HardEviction(n Node) map[string]string {
	thresholds := map[string]string{
		"memory.available": "100Mi", "nodefs.available": "10%", "nodefs.inodesFree": "5%",
		"imagefs.available": "15%", "imagefs.inodesFree": "5%",
	}
	overlay := k.OverlayFor(n, 0, 0)
	given, _ := overlay["evictionHard"].(map[string]any)
	if len(given)+len(k.EvictionHard) > 0 && overlay["mergeDefaultEvictionSettings"] == false {
		clear(thresholds)
	}
	maps.Copy(thresholds, k.EvictionHard)
	for signal, value := range given {
		thresholds[signal] = fmt.Sprint(value)
	}
	maps.DeleteFunc(thresholds, func(_, value string) bool { return value == "100%" })
	return thresholds
}

// Eviction says how much of its file systems a kubelet needs free. Below that, it evicts pods.
type Eviction struct {
	NodeFS  DiskThreshold `json:"nodefs"`  // for the file system of the kubelet's directory
	ImageFS DiskThreshold `json:"imagefs"` // for that of containerd's
}

// DiskThreshold is what must stay free on one file system.
type DiskThreshold struct {
	Bytes  Threshold `json:"bytes"`
	Inodes Threshold `json:"inodes"`
}

// Threshold is the larger of a share and an amount. The zero value demands nothing.
type Threshold struct {
	Percent float64 `json:"percent,omitempty"`
	Amount  int64   `json:"amount,omitempty"`
}

// DiskEviction returns the disk thresholds in effect on n. Of a signal's hard and soft threshold, the higher counts.
func (k Kubelet) DiskEviction(n Node) Eviction {
	hard := k.HardEviction(n)
	soft, _ := k.OverlayFor(n, 0, 0)["evictionSoft"].(map[string]any)
	of := func(signal string) Threshold {
		return parseThreshold(hard[signal]).max(parseThreshold(fmt.Sprint(soft[signal])))
	}
	return Eviction{
		NodeFS:  DiskThreshold{of("nodefs.available"), of("nodefs.inodesFree")},
		ImageFS: DiskThreshold{of("imagefs.available"), of("imagefs.inodesFree")},
	}
}

// Shared returns the threshold of a file system that holds both the kubelet's and containerd's files, as is usual.
func (e Eviction) Shared() DiskThreshold {
	return DiskThreshold{e.NodeFS.Bytes.max(e.ImageFS.Bytes), e.NodeFS.Inodes.max(e.ImageFS.Inodes)}
}

// Of returns how many bytes or inodes must stay free on a file system that has total of them.
func (t Threshold) Of(total int64) int64 { return max(t.Amount, int64(float64(total)*t.Percent/100)) }

func (t Threshold) max(other Threshold) Threshold {
	return Threshold{max(t.Percent, other.Percent), max(t.Amount, other.Amount)}
}

// parseThreshold returns the zero value for a text that is no threshold, and for "100%", which turns one off.
func parseThreshold(text string) Threshold {
	if ThresholdProblem(text) != "" {
		return Threshold{}
	}
	if share, ok := strings.CutSuffix(text, "%"); ok {
		percent, _ := strconv.ParseFloat(share, 64)
		return Threshold{Percent: percent}
	}
	amount := resource.MustParse(text)
	return Threshold{Amount: amount.Value()}
}
