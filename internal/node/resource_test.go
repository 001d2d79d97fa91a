package node

import (
	"testing"
)

// TestResourceID pins the texts that the inventories of existing machines hold.
func TestResourceID(t *testing.T) {
	const manifest = "/etc/kubernetes/manifests/etcd.yaml"
	for _, c := range []struct {
		resource  Resource
		id        ResourceID
		kind      ResourceKind
		name, pod string
	}{
		{Resource{Dir: &Dir{Path: "/my data"}}, "dir /my data", KindDir, "/my data", ""},
		{Resource{File: &File{Path: "/etc/hosts"}}, "file /etc/hosts", KindFile, "/etc/hosts", ""},
		{Resource{File: &File{Path: manifest}}, StaticPodID("etcd"), KindFile, manifest, "etcd"},
		{Resource{Binary: &Binary{Path: manifest}}, "binary " + manifest, KindBinary, manifest, ""},
		{Resource{Image: &Image{Ref: "a/b:1"}}, "image a/b:1", KindImage, "a/b:1", ""},
		{Resource{Unit: &Unit{Name: "a.timer"}}, "unit a.timer", KindUnit, "a.timer", ""},
		{Resource{Unit: &Unit{Name: "kubelet.service"}}, KubeletUnitID, KindUnit, "kubelet.service", ""},
		{Resource{Sysctl: &Sysctl{Key: "a.b"}}, "sysctl a.b", KindSysctl, "a.b", ""},
		{Resource{Module: &Module{Name: "vxlan"}}, "module vxlan", KindModule, "vxlan", ""},
		{Resource{Swap: &Swap{}}, "swap", KindSwap, "", ""},
		{Resource{Account: &Account{Name: "etcd"}}, "account etcd", KindAccount, "etcd", ""},
	} {
		id := c.resource.ID()
		if id != c.id || id.Kind() != c.kind || id.Name() != c.name || id.StaticPod() != c.pod {
			t.Errorf("%s: got %q with kind %q, name %q, pod %q", c.id, id, id.Kind(), id.Name(), id.StaticPod())
		}
	}
}
