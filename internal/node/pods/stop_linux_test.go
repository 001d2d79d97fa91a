package pods

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestHalt: without a kubelet and containerd, what runs is ended all the same, and nothing else is.
func TestHalt(t *testing.T) {
	m, ctx := nodetest.New(t), context.Background()
	nodetest.Write(t, m, "/etc/kubernetes/manifests/etcd.yaml", "etcd")
	nodetest.Write(t, m, "/etc/kubernetes/manifests/haproxy.yaml", "haproxy")
	nodetest.StartPod(t, m, "etcd")
	nodetest.StartPod(t, m, "haproxy")
	h := node.StopRequest{Pods: []string{"etcd", "kube-apiserver"}, AsideDir: "restore-a", Grace: time.Millisecond}
	for range 2 { // the second time there is nothing to do
		if err := Stop(ctx, m, h); err != nil {
			t.Fatal(err)
		}
		if left, err := ProcessesByName(m, []string{"etcd", "haproxy"}); err != nil || len(left) != 1 {
			t.Fatalf("left are %v, %v", left, err)
		}
		if nodetest.Has(m, "/etc/kubernetes/manifests/etcd.yaml") || nodetest.Read(t, m, layout.Home+"/restore-a/etcd.yaml") != "etcd" || !nodetest.Has(m, "/etc/kubernetes/manifests/haproxy.yaml") {
			t.Fatal("the wrong manifests were moved")
		}
	}
}

// TestHaltKnowsPodsByTheirCgroup: a process can call itself what it likes.
func TestHaltKnowsPodsByTheirCgroup(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/var/log/pods/kube-system_etcd-cp-1_0123abcd/etcd/0.log", "")
	nodetest.Write(t, m, "/var/log/pods/kube-system_haproxy-cp-1_4567abcd/haproxy/0.log", "")
	nodetest.StartPod(t, m, "pod0123abcd/innocent")
	nodetest.StartPod(t, m, "pod4567abcd/haproxy")
	if err := Stop(t.Context(), m, node.StopRequest{Pods: []string{"etcd"}, AsideDir: "a", Grace: time.Millisecond}); err != nil {
		t.Fatal(err)
	}
	if left, err := ProcessesByName(m, []string{"innocent", "haproxy"}); err != nil || len(left) != 1 {
		t.Errorf("left are %v, %v", left, err)
	}
}

func TestHaltRefuses(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/etc/kubernetes/admin.yaml", "")
	for _, h := range []node.StopRequest{{Pods: []string{"../admin"}, AsideDir: "a"}, {Pods: []string{"etcd"}, AsideDir: "../a"}, {Pods: []string{"etcd"}}, {Pods: []string{""}, AsideDir: "a"}} {
		if err := Stop(context.Background(), m, h); err == nil || !strings.Contains(err.Error(), "halt: ") {
			t.Errorf("%+v: %v", h, err)
		}
	}
	if !nodetest.Has(m, "/etc/kubernetes/admin.yaml") {
		t.Error("it was moved")
	}
}

func TestStopSparesWorkloadsWithSimilarNames(t *testing.T) {
	const uid = "0a1b2c3d-0000-4000-8000-0123456789ab"
	m := nodetest.New(t)
	nodetest.Write(t, m, "/var/log/pods/kube-system_etcd-backup-x_"+uid+"/etcd/0.log", "")
	nodetest.StartPod(t, m, "pod"+uid+"/etcd")
	if found, err := StaticPodProcesses(m, []string{"etcd"}); err != nil || len(found) > 0 {
		t.Errorf("the processes of the static pod are %v, %v; want none", found, err)
	}
}

// TestRestoreEtcdManifest checks that an interrupted takeover gets its etcd back, and that a newer manifest stays.
func TestRestoreEtcdManifest(t *testing.T) {
	const manifest = layout.Manifests + "/etcd.yaml"
	m := nodetest.New(t)
	if err := RestoreEtcdManifest(t.Context(), m); err != nil || nodetest.Has(m, manifest) {
		t.Fatalf("nothing was moved, so there must be no manifest and no error: %v", err)
	}
	for _, step := range []struct{ path, content string }{
		{layout.Home + "/stopped/etcd.yaml", "kubeadm's"},
		{manifest, "Slipway's"},
	} {
		nodetest.Write(t, m, step.path, step.content)
		if err := RestoreEtcdManifest(t.Context(), m); err != nil {
			t.Fatal(err)
		}
		if got := nodetest.Read(t, m, manifest); got != step.content {
			t.Errorf("got %q, want %q", got, step.content)
		}
	}
}

// TestStopRestartsTheKubeletForAPodThatCrashes: without an API server, the kubelet keeps a pod whose manifest is gone.
func TestStopRestartsTheKubeletForAPodThatCrashes(t *testing.T) {
	m, said := nodetest.New(t), nodetest.FakeSystemd(t)
	nodetest.Write(t, m, layout.Manifests+"/etcd.yaml", "etcd")
	if err := Stop(t.Context(), m, node.StopRequest{Pods: []string{"etcd"}, AsideDir: "a", Grace: time.Hour}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(said(), "restart "+layout.KubeletService) {
		t.Errorf("systemd was told only:\n%s", said())
	}
}
