package kubeadm

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/kubeadm/effective"
)

// containerd1 is a node whose containerd has the defaults of version 1.7.
type containerd1 struct{ disk }

func (containerd1) ContainerdDefaults(context.Context, string) ([]byte, error) {
	return []byte("[plugins.'io.containerd.grpc.v1.cri']\n" +
		"enable_unprivileged_ports = false\nenable_unprivileged_icmp = false"), nil
}

// TestOlderDefaultsAreSettings: Slipway's containerd has other defaults. It reads no drop-in that is not imported.
func TestOlderDefaultsAreSettings(t *testing.T) {
	m, err := effective.Read(t.Context(), containerd1{disk{layout.KubeletConfig: "{}",
		layout.ContainerdConf:           "plugins.cri.enable_unprivileged_icmp = true",
		"/etc/containerd/conf.d/a.toml": "root = '/data'"}}, false)
	if err != nil {
		t.Fatal(err)
	}
	if got := m.Containerd.Config; len(got) != 1 || got[runtimePath("enable_unprivileged_ports")] != false {
		t.Errorf("%q", effective.Format(got))
	}
}

// TestSmallFilesCannotExhaustMemory: each of these files would grow by orders of magnitude.
func TestSmallFilesCannotExhaustMemory(t *testing.T) {
	const unit = layout.Units + "/kubelet.service"
	var keys strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&keys, "k%d=1\n", i)
	}
	for name, files := range map[string]disk{
		"long key":   {layout.ContainerdConf: "[" + strings.Repeat("a", 1000) + "]\n" + keys.String()},
		"deep table": {layout.ContainerdConf: strings.Repeat("a.", 20000) + "a = 1"},
		"variable": {unit: "[Service]\nEnvironment=A=" + strings.Repeat("a", 1000) +
			"\nExecStart=kubelet" + strings.Repeat(" $A", 1000)},
		"environment": {unit: "[Service]\n" + strings.Repeat("EnvironmentFile=/e\n", 100), "/e": keys.String()},
	} {
		files[layout.KubeletConfig] = "{}"
		if _, err := effective.Read(t.Context(), smallDisk{files}, false); err == nil || !strings.Contains(err.Error(), "too many") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCopyOfManifestIsRefused(t *testing.T) {
	f := foundWith(t, map[string]disk{"cp-2": {
		layout.Manifests + "/etcd.yaml.bak": "{metadata: {name: etcd}, spec: {containers: [{name: etcd}]}}"}})
	if err := Refused(f.Convert("").Findings); err == nil || !strings.Contains(err.Error(), "cp-2: "+layout.Manifests+"/etcd.yaml.bak") {
		t.Error(err)
	}
}

// TestMovedDataIsRefused: Slipway's pods would not find the data or the keys, so no name accepts that.
func TestMovedDataIsRefused(t *testing.T) {
	const (
		volume = "      path: /var/lib/etcd\n"
		mount  = "    - mountPath: /var/lib/etcd\n"
		flag   = "    - --data-dir=/var/lib/etcd\n"
	)
	for want, edit := range map[string][]string{
		"from /var/lib/restored": {volume, "      path: /var/lib/restored\n"},
		"from /var/lib/etcd/sub": {mount, mount + "      subPath: sub\n"},
		"etcd from a place that": {mount, mount + "      subPathExpr: $(A)\n"},
		"/var/lib/etcd/member f": {mount, "    - {mountPath: /var/lib/etcd/member, name: other}\n" + mount},
		"etcd has no --data-dir": {flag, ""},
		"--wal-dir=/var/lib/wal": {flag, flag + "    - --wal-dir=/var/lib/wal\n"},
		"--config-file=/etc/e.y": {flag, flag + "    - --config-file=/etc/e.y\n"},
		"variable ETCD_WAL_DIR,": {"    name: etcd\n", "    name: etcd\n    env: [{name: ETCD_WAL_DIR, value: /wal}]\n"},
		"from /opt/e/server.crt": {"      path: /etc/kubernetes/pki/etcd\n", "      path: /opt/e\n"},
		"from /opt/certs/ca.crt": {"      path: /etc/kubernetes/pki\n", "      path: /opt/certs\n"},
	} {
		if err := Refused(found(t, edit...).Convert("").Findings); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

// TestCloudFlagKeepsProviderID: only the kubelet's flag shows that this cluster has a cloud controller.
func TestCloudFlagKeepsProviderID(t *testing.T) {
	export := foundWith(t, map[string]disk{"w-1": {
		extraArgs: "KUBELET_EXTRA_ARGS=--cloud-provider=external --provider-id=x://1"}}).Convert("")
	if export.Cluster.Cloud != config.ExternalCloud || len(losses(export.Findings)) > 0 {
		t.Errorf("%s: %v", export.Cluster.Cloud, export.Findings)
	}
}

// TestInterruptedTakeover: the file is compared with the nodes that remain, and not with what Slipway has written.
func TestInterruptedTakeover(t *testing.T) {
	f := foundWith(t, map[string]disk{"*": {layout.KubeletConfig: "maxPods: 200"}}, apiFlags("event-ttl=2h")...)
	file := load(t, f.Convert(""))
	f.TakenOver = map[string]bool{"w-1": true, "cp-1": true}
	slipways := f.Machines["cp-1"].StaticPods[layout.Manifests+"/etcd.yaml"]
	slipways.Spec.NodeName, slipways.Spec.PriorityClassName = "cp-1", "other"
	f.system = append(f.system, slipways)
	delete(f.Machines, "w-1")
	delete(f.Machines, "cp-1")
	if findings := f.Compare(file); Refused(findings) != nil || len(losses(findings)) > 0 {
		t.Errorf("with the same file: %v", findings)
	}
	delete(file.Flags[layout.APIServer], "event-ttl")
	if err := Unaccepted(f.Compare(file), nil); err == nil || !strings.Contains(err.Error(), "event-ttl: cp-2, cp-3: ") {
		t.Errorf("with an edited file: %v", err)
	}
}
