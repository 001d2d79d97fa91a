package config

import "testing"

func TestDiskEviction(t *testing.T) {
	const size, inodes = 100 << 30, 1000
	overlay := func(fields map[string]any) Overlays { return Overlays{{Config: fields}} }
	for name, c := range map[string]struct {
		kubelet       Kubelet
		bytes, inodes int64
	}{
		"defaults":        {Kubelet{}, 15 << 30, 50},
		"one signal less": {Kubelet{EvictionHard: map[string]string{"imagefs.available": "2%"}}, 10 << 30, 50},
		"an amount":       {Kubelet{EvictionHard: map[string]string{"nodefs.available": "20Gi", "nodefs.inodesFree": "70"}}, 20 << 30, 70},
		"turned off":      {Kubelet{Overlays: overlay(map[string]any{"evictionHard": map[string]any{"imagefs.available": "100%"}})}, 10 << 30, 50},
		"soft":            {Kubelet{Overlays: overlay(map[string]any{"evictionSoft": map[string]any{"nodefs.available": "30%"}})}, 30 << 30, 50},
		"not merged": {Kubelet{
			EvictionHard: map[string]string{"nodefs.available": "1%"},
			Overlays:     overlay(map[string]any{"mergeDefaultEvictionSettings": false}),
		}, 1 << 30, 0},
	} {
		got := c.kubelet.DiskEviction(Node{Name: "cp-1", Role: ControlPlane}).Shared()
		if bytes, free := got.Bytes.Of(size), got.Inodes.Of(inodes); bytes != c.bytes || free != c.inodes {
			t.Errorf("%s: got %d bytes and %d inodes, want %d and %d", name, bytes, free, c.bytes, c.inodes)
		}
	}
}
