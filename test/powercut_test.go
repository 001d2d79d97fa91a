//go:build torture

package test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/lab"
)

const (
	receivedBlobs = "/var/lib/containerd/slipway-blobs/sha256/*"
	unpackedFiles = "/var/lib/containerd/io.containerd.snapshotter.v1.overlayfs/snapshots"
)

// moment is when the power is cut: as soon as machine has a file that matches glob, and whose text matches content.
type moment struct{ name, machine, glob, content string }

// TestPowerCutsInAnApply cuts the power of all machines in an installation, each time on new machines. It takes two of five
// moments, or as many as KILLS says.
func TestPowerCutsInAnApply(t *testing.T) {
	for _, at := range seededSample(t, killCount(t, 2), []moment{
		{"blobs arrive", "cp-1", receivedBlobs, ""},
		{"images are unpacked", "cp-1", "/etc/kubernetes/pki/ca.crt", ""},
		{"etcd starts", "cp-1", "/var/lib/etcd/member/wal/*.wal", ""},
		{"the worker's kubelet is enabled", "w-1", "/etc/systemd/system/multi-user.target.wants/kubelet.service", ""},
		{"the pod network starts", "w-1", "/etc/cni/net.d/10-slipway.conflist", ""},
	}) {
		t.Run(at.name, func(t *testing.T) {
			c := newPowerCutCluster(t)
			file := c.writePair()
			c.cutPowerAt(at, file)
			authority := c.clusterID()
			c.recoversByOneApply(file)
			if c.clusterID() != authority {
				t.Error("the cluster has another CA than before the cut")
			}
		})
	}
}

// TestPowerCutsInAnUpgrade cuts the power of all machines in an upgrade, each time in a new cluster. It takes one of five
// moments, or as many as KILLS says.
func TestPowerCutsInAnUpgrade(t *testing.T) {
	const replacedKubelet = "/var/lib/slipway/aside/*-kube"
	for _, at := range seededSample(t, killCount(t, 1), []moment{
		{"blobs arrive", "cp-1", receivedBlobs, ""},
		{"images are unpacked", "cp-1", "/var/lib/slipway/inventory.json", "kube:v" + regexp.QuoteMeta(defaultVersion) + `",\s+"sha256"`},
		{"the API server is replaced", "cp-1", "/etc/kubernetes/manifests/kube-apiserver.yaml", "v" + regexp.QuoteMeta(defaultVersion)},
		{"the control plane's kubelet is replaced", "cp-1", replacedKubelet, ""},
		{"the worker's kubelet is replaced", "w-1", replacedKubelet, ""},
	}) {
		t.Run(at.name, func(t *testing.T) {
			t.Setenv("KUBERNETES", previousVersion)
			c := newPowerCutCluster(t)
			c.must("apply", "-f", c.writePair())
			c.kubectl("create", "configmap", "kept", "--from-literal=written=before")
			t.Setenv("KUBERNETES", defaultVersion)
			file := c.writePair()
			c.cutPowerAt(at, file)
			c.recoversByOneApply(file)
			if got := c.kubectl("get", "configmap", "kept", "-o", "jsonpath={.data.written}"); got != "before" {
				t.Errorf("the ConfigMap holds %q", got)
			}
		})
	}
}

// TestPowerCutAfterAnApply cuts the power as soon as apply has succeeded. The cluster must return without help. Then it
// empties the unpacked images, as a cut can do with those that another program has unpacked, and wants apply to repair them.
func TestPowerCutAfterAnApply(t *testing.T) {
	c := newPowerCutCluster(t)
	file := c.writePair()
	c.must("apply", "-f", file)
	c.lab("kill", "w-1", "cp-1")
	c.lab("start", "cp-1", "w-1")
	c.hasWholeImages()
	c.becomesHealthy(file)
	c.want(0, "plan", "-f", file)

	c.exec("w-1", "sh", "-ec", `ctr="ctr -n k8s.io snapshots"
		for name in $($ctr ls | awk '$NF == "Committed" { print $1 }'); do $ctr label $name slipway.dev/synced=; done
		systemctl disable kubelet`)
	c.lab("kill", "w-1") // a program that runs cannot be emptied
	c.lab("start", "w-1")
	c.exec("w-1", "sh", "-ec", "find "+unpackedFiles+"/*/fs -type f -perm /111 -exec truncate -s 0 {} +")
	c.says(c.run("plan", "-f", file), 2, "a power cut may have emptied its files")
	c.recoversByOneApply(file)
}

func newPowerCutCluster(t *testing.T) *cluster {
	t.Helper()
	return newClusterWith(t, []string{"--loop-disks"}, "powercut", "10.118.0", "cp-1=11", "w-1=21")
}

func (c *cluster) writePair() string {
	return c.writeSingle(nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21"))
}

// cutPowerAt runs apply until the moment has come. It cuts the power of that machine, kills apply, cuts the power of the
// other machine, and starts both again.
func (c *cluster) cutPowerAt(at moment, file string) {
	t := c.t
	t.Helper()
	machines, err := lab.Open(c.labDir())
	if err != nil {
		t.Fatal(err)
	}
	list, err := machines.List()
	if err != nil {
		t.Fatal(err)
	}
	pid := list[slices.IndexFunc(list, func(m lab.MachineStatus) bool { return m.Name == at.machine })].PID
	root := fmt.Sprintf("/proc/%d/root", pid)
	if at.hasCome(root) {
		t.Fatal("the moment has come before apply began")
	}
	var log bytes.Buffer
	apply := exec.CommandContext(t.Context(), c.binary, "apply", "-f", file, "--yes")
	apply.Dir, apply.Stderr = c.dir, &log
	start := time.Now()
	if err := apply.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- apply.Wait() }()
	for !at.hasCome(root) {
		select {
		case err := <-ended:
			t.Fatalf("apply ended (%v) before the moment came:\n%s", err, &log)
		case <-time.After(5 * time.Millisecond):
		}
	}
	t.Logf("the power is cut after %.1f s", time.Since(start).Seconds())
	if err := machines.Kill(at.machine); err != nil {
		t.Fatal(err)
	}
	_ = apply.Process.Kill() // it may have failed already
	<-ended
	c.lab("kill", "cp-1", "w-1")
	c.lab("start", "cp-1", "w-1")
}

func (at moment) hasCome(root string) bool {
	paths, _ := filepath.Glob(root + at.glob) // the patterns are valid
	return slices.ContainsFunc(paths, func(path string) bool {
		if at.content == "" {
			return !strings.HasPrefix(filepath.Base(path), ".") // hidden files are still being written
		}
		text, err := os.ReadFile(path)
		return err == nil && regexp.MustCompile(at.content).Match(text)
	})
}

// recoversByOneApply wants one apply to give a healthy cluster of the file's version, with nothing left to do.
func (c *cluster) recoversByOneApply(file string) {
	t := c.t
	t.Helper()
	r := c.run("apply", "-f", file)
	if r.code != 0 {
		t.Fatalf("apply after the cut: exit %d\n%s", r.code, r.stderr)
	}
	t.Logf("the next apply took %.1f s", r.took.Seconds())
	c.hasWholeImages()
	c.becomesReady("cp-1", "w-1")
	c.becomesHealthy(file)
	nodes := c.kubectl("get", "nodes", "--no-headers")
	if strings.Count(nodes, "v"+kubernetesVersion()) != 2 || strings.Contains(nodes, "SchedulingDisabled") {
		t.Errorf("not both nodes run %s and take pods:\n%s", kubernetesVersion(), nodes)
	}
	c.want(0, "plan", "-f", file)
}

// hasWholeImages also sees damage in images that no pod uses yet.
func (c *cluster) hasWholeImages() {
	c.t.Helper()
	for _, m := range []string{"cp-1", "w-1"} {
		if empty := c.exec(m, "find", unpackedFiles, "-path", "*/bin/*", "-type", "f", "-empty"); empty != "" {
			c.t.Fatalf("%s has empty programs in its images:\n%s", m, empty)
		}
	}
}
