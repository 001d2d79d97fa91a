package clean

import (
	"context"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestTakenOverMachine: what kubeadm had there is copied aside before it is replaced, and taking the cluster off neither brings
// it back nor leaves anything of it; what is the owner's comes back.
func TestTakenOverMachine(t *testing.T) {
	nodetest.UnshareNetwork(t)
	m := nodetest.New(t)
	for path, text := range map[string]string{
		"/etc/kubernetes/manifests/etcd.yaml": "kubeadm's etcd", "/etc/kubernetes/manifests/mine.yaml": "a pod of the owner's",
		"/etc/kubernetes/pki/ca.key": "precious", "/etc/kubernetes/tmp/etcd-backup/db": "large",
		"/var/lib/kubelet/config.yaml": "kubeadm's kubelet", "/var/lib/kubelet/pods/x/y": "pod", "/var/lib/etcd/member/wal": "data",
		"/etc/containerd/config.toml": "the owner's", "/etc/cni/net.d/10-flannel.conflist": "{}",
	} {
		nodetest.Write(t, m, path, text)
	}
	s := nodetest.State(nodetest.Dir("/etc/kubernetes/manifests"), nodetest.File("/etc/kubernetes/manifests/etcd.yaml", "ours"), nodetest.File("/etc/kubernetes/pki/ca.key", "precious"),
		nodetest.File("/var/lib/kubelet/config.yaml", "ours"), nodetest.File("/etc/containerd/config.toml", "ours"))
	s.TakeOver = true
	s.Cluster = "0123456789abcdef"
	kept := node.KubeadmBackupDir(s.Cluster)
	for range 2 { // the second run, of a killed first one, keeps what the first has kept
		convergetest.Converge(t, m, s)
	}
	for path, want := range map[string]string{
		"/etc/kubernetes/manifests/etcd.yaml": "kubeadm's etcd", "/etc/kubernetes/pki/ca.key": "precious", "/var/lib/kubelet/config.yaml": "kubeadm's kubelet", "/etc/cni/net.d/10-flannel.conflist": "{}",
	} {
		if got := nodetest.Read(t, m, kept+path); got != want {
			t.Errorf("kept of %s: %q", path, got)
		}
	}
	if nodetest.Has(m, kept+"/etc/kubernetes/tmp") || nodetest.Has(m, kept+"/var/lib/kubelet/pods") {
		t.Error("copies of data are kept, too")
	}
	if got := nodetest.Read(t, m, "/etc/kubernetes/manifests/mine.yaml"); got != "a pod of the owner's" {
		t.Errorf("the owner's static pod: %q", got)
	}
	declared := nodetest.File("/etc/kubernetes/manifests/mine.yaml", "from a host block")
	declared.File.Host = true
	convergetest.Converge(t, m, s.WithFile(*declared.File))
	convergetest.Converge(t, m, s)
	if got := nodetest.Read(t, m, "/etc/kubernetes/manifests/mine.yaml"); got != "a pod of the owner's" {
		t.Errorf("the owner's static pod, after a host block had it: %q", got)
	}
	s = s.WithFile(*declared.File)
	convergetest.Converge(t, m, s)
	s.TakeOver = false
	convergetest.Converge(t, m, s)
	if err := Clean(context.Background(), m, node.CleanRequest{Owner: node.Owner{Cluster: s.Cluster, Node: "cp-1"}, Purge: true}); err != nil {
		t.Fatal(err)
	}
	if got := nodetest.Read(t, m, "/etc/containerd/config.toml"); got != "the owner's" {
		t.Errorf("the owner's containerd: %q", got)
	}
	for _, path := range []string{"/etc/kubernetes/manifests", "/etc/kubernetes/pki", "/var/lib/kubelet/config.yaml", "/var/lib/kubelet/pods", "/var/lib/etcd/member", "/etc/cni/net.d", layout.Home} {
		if nodetest.Has(m, path) {
			t.Errorf("%s is left", path)
		}
	}
	if !nodetest.Has(m, kept+"/etc/kubernetes/manifests/mine.yaml") {
		t.Error("what was kept is gone")
	}
}
