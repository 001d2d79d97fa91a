//go:build torture

package test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// damageTools defines the shell function zero, which overwrites a file with zeros from an offset on.
const damageTools = `zero() { size=$(stat -Lc %s "$1"); truncate -s "$2" "$1"; truncate -s "$size" "$1"; }
	meta=/var/lib/containerd/io.containerd.metadata.v1.bolt/meta.db
	snapshots=/var/lib/containerd/io.containerd.snapshotter.v1.overlayfs/metadata.db
	`

// TestDamagedStores damages the files of containerd, the kubelet, the CNI plugins and Slipway. Doctor must name each
// file that stops a node, and one apply must repair it.
func TestDamagedStores(t *testing.T) {
	c := newCluster(t, "stores", "10.47.0", "cp-1=11", "w-1=21")
	file := c.writePair()
	c.must("apply", "-f", file)
	c.kubectl("create", "deployment", "idle", "--image", "slipway.local/pause:"+c.imageTag("pause"))
	c.kubectl("rollout", "status", "deployment/idle", "--timeout=2m")

	for _, test := range []struct {
		name, machine string
		powerCut      bool // otherwise the pods keep running
		damage        string
		named         []string
	}{
		{"all kinds at once on the worker", "w-1", true, `zero $meta 8192
			cd /var/lib/kubelet; zero cpu_manager_state 0; : >memory_manager_state; truncate -s 9 allocated_pods_state
			: >actuated_pods_state; : >dra_manager_state; echo x >device-plugins/kubelet_internal_checkpoint
			: >pki/kubelet-client-current.pem; zero pki/kubelet-server-current.pem 100
			truncate -s 0 /var/lib/cni/results/*
			cd /var/lib/slipway; zero inventory.json 500; for f in bin/slipway-*; do zero $f 1000000; done`,
			[]string{"meta.db", "cpu_manager_state", "memory_manager_state", "allocated_pods_state", "actuated_pods_state",
				"dra_manager_state", "inventory.json", "kubelet-client-current.pem", "kubelet-server-current.pem"}},
		{"the only control plane", "cp-1", true, `truncate -s 16384 $snapshots
			cd /var/lib/slipway; : >last.json; zero record.json 0; echo '{"ve' >operation.json; : >inventory.json
			truncate -s 0 bin/slipway-*`,
			[]string{"metadata.db", "last.json", "operation.json", "inventory.json"}},
		{"the snapshotter has forgotten all", "w-1", false, `: >$snapshots`, []string{"metadata.db"}},
		{"an image has lost its manifest", "w-1", false, `: >/var/lib/containerd/io.containerd.content.v1.content/blobs/sha256/$manifest`,
			[]string{"blobs/sha256/"}},
		{"an unpacked program is empty", "w-1", true, `truncate -s 0 ` + unpackedFiles + `/*/fs/usr/local/bin/pause`, []string{"/pause:"}},
		{"an unpacked program is gone", "w-1", true, `rm ` + unpackedFiles + `/*/fs/usr/local/bin/pause`, []string{"/snapshots/"}},
		{"a checkpoint has a wrong checksum", "w-1", false,
			`sed -i 's/"checksum":[0-9]*/"checksum":7/' /var/lib/kubelet/allocated_pods_state`, []string{"allocated_pods_state"}},
		{"containerd has forgotten all", "w-1", true, `: >$meta`, []string{"slipway.local/"}},
	} {
		c.step(test.name, func(t *testing.T) {
			manifest := c.exec(test.machine, "sh", "-c", `ctr -n k8s.io images ls | awk '$1 ~ /pause:/ { print substr($3, 8) }'`)
			c.damage(test.machine, test.powerCut, "manifest="+strings.TrimSpace(manifest)+"\n"+test.damage)
			c.doctorNames("slipway apply", test.named...)
			c.must("apply", "-f", file)
			c.kubectl("delete", "pods", "-l", "app=idle", "--timeout=2m")
			c.kubectl("rollout", "status", "deployment/idle", "--timeout=2m")
			c.becomesReady("cp-1", "w-1")
			c.want(0, "plan", "-f", file)
		})
	}
	c.doctorFindsNothing()
	c.exec("w-1", "sh", "-ec", "ls /var/lib/containerd/*/meta.db.damaged-* /var/lib/kubelet/cpu_manager_state.damaged-*")
	c.must("destroy", "-f", file, "--yes", "--purge")
	c.exec("w-1", "sh", "-ec", `test -z "$(find /var/lib/containerd /var/lib/kubelet /var/lib/slipway -type f 2>/dev/null)"`)
}

// TestDamagedEtcd restores a single control plane whose etcd crashes. Then it brings back the data that restore,
// destroy and reset have moved aside, by the commands that they print.
func TestDamagedEtcd(t *testing.T) {
	c := newCluster(t, "damaged", "10.48.0", "cp-1=11")
	file := c.writeSingle(nodeBlock("cp-1", "control-plane", "11"))
	c.must("apply", "-f", file)
	key, err := os.ReadFile(filepath.Join(c.labDir(), "id_ed25519.pub"))
	if err != nil {
		t.Fatal(err)
	}
	write := func(name string) { c.kubectl("create", "secret", "generic", name, "--from-literal=a=b") }
	wantSecrets := func(want string) {
		if got := c.kubectl("get", "secrets", "-o", "jsonpath={.items[*].metadata.name}"); got != want {
			c.t.Fatalf("the Secrets are %q, want %q", got, want)
		}
	}
	write("a")
	c.must("backup", "create", "--recipients", strings.TrimSpace(string(key)), "a.slipway")
	restore := []string{"backup", "restore", "a.slipway", "--yes", "--timeout", "3m"}

	c.step("a zeroed database", func(*testing.T) {
		c.damage("cp-1", true, "zero /var/lib/etcd/member/snap/db 8192")
		eventually(c.t, 2*time.Minute, "etcd crashes again", func() error {
			if r := c.runOn("cp-1", "sh", "-c", "ls /var/log/pods/kube-system_etcd-*/etcd/[3-9].log"); r.code != 0 {
				return fmt.Errorf("%s", r.stderr)
			}
			return nil
		})
		back := c.wayBack(c.want(0, restore...))
		wantSecrets("a")
		c.says(c.run(back...), 3, "cp-1", "snap/db: it is damaged")
	})
	c.step("what a restore has moved aside", func(*testing.T) {
		write("b")
		back := c.wayBack(c.want(0, restore...))
		wantSecrets("a")
		c.must(back...)
		wantSecrets("a b")
	})
	c.step("what destroy has moved aside", func(*testing.T) {
		write("c")
		back := c.wayBack(c.want(0, "destroy", "--yes"))
		c.says(c.run(back...), 0, "keys are taken from")
		wantSecrets("a b c")
		c.must("apply")
		c.becomesHealthy(file)
	})
	c.step("what reset has moved aside", func(*testing.T) {
		c.must("destroy", "--yes", "--purge")
		c.bring("cp-1")
		c.by("cp-1", 0, "The control plane is up", "init -f /opt/node.hcl --bundle /opt/slipway.bundle")
		write("d")
		back := c.wayBack(c.by("cp-1", 0, "", "reset --yes"))
		c.by("cp-1", 0, "keys are taken from", strings.Join(back, " ")+" --bundle /opt/slipway.bundle")
		wantSecrets("d")
	})
}

// damage runs script on a machine while its kubelet and its containerd are stopped.
func (c *cluster) damage(machine string, powerCut bool, script string) {
	c.t.Helper()
	const units = " containerd kubelet"
	if powerCut {
		c.exec(machine, "sh", "-ec", "systemctl disable"+units)
		c.lab("kill", machine)
		c.lab("start", machine)
	}
	c.exec(machine, "sh", "-ec", "systemctl stop"+units+"; systemctl stop slipway-access || :\n"+damageTools+script+
		"\nsystemctl enable"+units+"; systemctl start --no-block"+units)
}

// doctorNames waits until doctor names each of files in a finding with that remedy.
func (c *cluster) doctorNames(remedy string, files ...string) {
	c.t.Helper()
	eventually(c.t, time.Minute, "doctor names the damage", func() error {
		var named string
		findings := c.findings()
		for _, f := range findings {
			if strings.Contains(f.Remedy, remedy) {
				named += fmt.Sprintln(f.What, f.Consequences)
			}
		}
		if len(findings) == 0 || !strings.Contains(findings[0].Remedy, remedy) {
			return fmt.Errorf("the first remedy is not %s: %+v", remedy, findings)
		}
		for _, file := range files {
			if !strings.Contains(named, file) {
				return fmt.Errorf("%s is not in %+v", file, findings)
			}
		}
		c.t.Log(named)
		return nil
	})
}

// wayBack returns the arguments of the restore that output names for data that was moved aside.
func (c *cluster) wayBack(output string) []string {
	c.t.Helper()
	match := regexp.MustCompile(`To return the whole cluster to it: slipway (.+)`).FindStringSubmatch(output)
	if match == nil {
		c.t.Fatalf("no way back is named:\n%s", output)
	}
	c.t.Log(match[0])
	return append(strings.Fields(match[1]), "--yes")
}
