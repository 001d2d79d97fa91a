package priority

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestRaise(t *testing.T) {
	const (
		uid      = "0123456789abcdef0123456789abcdef"
		own      = "metadata: {uid: " + uid + ", annotations: {slipway.dev/inputs: x}}\nspec: {containers: [{resources: {requests: {cpu: 250m}}}]}"
		server   = "metadata: {uid: ffffffffffffffffffffffffffffffff, annotations: {slipway.dev/inputs: x}}\nspec: {containers: [{image: 'kube:v%s'}]}"
		cgroupfs = "kubepods/burstable/pod" + uid
		systemd  = "kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod" + uid + ".slice"
	)
	for _, c := range []struct {
		name, manifest, file string
		kubernetes           string
		cpus                 int
		want                 string
	}{
		{"v1", own, "cpu/" + cgroupfs + "/cpu.shares", "1.37.3", 2, "2048"},
		{"v2", own, systemd + "/cpu.weight", "1.37.3", 2, "79"},
		{"the kernel's limit", own, systemd + "/cpu.weight", "1.37.3", 512, "10000"},
		{"a kubelet that reports the weight", own, "cpu/" + cgroupfs + "/cpu.shares", "1.38.0-rc.0", 2, "256"},
		{"a user's static pod", "metadata: {uid: " + uid + "}", systemd + "/cpu.weight", "1.37.3", 2, "4"},
		{"a broken manifest", "{", systemd + "/cpu.weight", "1.37.3", 2, "4"},
		{"a path as UID", "metadata: {uid: /../x, annotations: {slipway.dev/inputs: x}}", "kubepods/burstable/x/cpu.weight", "1.37.3", 2, "4"},
	} {
		root, file := t.TempDir(), "sys/fs/cgroup/"+c.file
		err := os.CopyFS(root, fstest.MapFS{
			"etc/kubernetes/manifests/etcd.yaml": {Data: []byte(c.manifest)}, file: {Data: []byte("4")},
			"etc/kubernetes/manifests/kube-apiserver.yaml": {Data: fmt.Appendf(nil, server, c.kubernetes)},
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := raise(root, c.cpus); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		if got, err := os.ReadFile(filepath.Join(root, file)); string(got) != c.want {
			t.Errorf("%s: got %q, %v; want %s", c.name, got, err, c.want)
		}
	}
}
