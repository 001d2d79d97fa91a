//go:build torture

package test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestDeletedVolumesStay uses a cluster made by hand, whose volumes have a small disk of their own.
func TestDeletedVolumesStay(t *testing.T) {
	c := newCluster(t, "kept", "10.95.7", "cp-1=11")
	c.bring("cp-1")
	c.by("cp-1", 0, "The control plane is up", "init -f node.hcl --bundle slipway.bundle")
	c.exec("cp-1", "sh", "-c", "mount -t tmpfs -o size=100m,mode=0700 volumes $0 && touch $0/.slipway-volumes", "/var/lib/volumes")
	c.kubectl("create", "namespace", "shop")
	c.kubectl("config", "set-context", "--current", "--namespace=shop")
	field := func(object, path string) string { return c.kubectl("get", object, "-o", "jsonpath={"+path+"}") }
	volumes := map[string]string{}
	claim := func(names ...string) {
		for _, name := range names {
			c.startClaim(name, "cp-1")
		}
		for _, name := range names {
			c.awaitClaim(name, "cp-1")
			volumes[name] = field("pvc/"+name, ".spec.volumeName")
			c.exec("cp-1", "sh", "-c", "cd /var/lib/volumes/$0_*; echo $0 >mine; head -c 20M /dev/zero >data", volumes[name])
		}
	}
	_, recipient := c.key("identity")
	backUp := func() { c.by("cp-1", 0, ".slipway", "backup create --recipients "+recipient+" /var/backups/slipway") }
	awaitKept := func(name string) {
		c.kubectl("wait", `--for=jsonpath={.metadata.annotations.slipway\.dev/kept}`, "pv/"+volumes[name], "--timeout=1m")
	}

	c.step("a namespace comes back from the newest backup that has it", func(t *testing.T) {
		claim("a", "b")
		c.kubectl("create", "secret", "generic", "db", "--from-literal=password=old")
		c.exec("cp-1", "systemctl", "start", "slipway-backup.service")
		c.kubectl("patch", "secret", "db", "-p", `{"stringData":{"password":"new"}}`)
		backUp()
		claim("young")
		c.kubectl("delete", "namespace", "shop", "--timeout=2m")
		backUp()
		c.kubectl("delete", "pv", volumes["b"])
		c.awaitOutput("cp-1", "The volume is back", strings.Join(adminEnvironment, " ")+" kubectl get events -n default")
		awaitKept("b")
		t.Log(c.by("cp-1", 0, "brought back, 0 refused", "backup undelete -n shop --yes"))
		if got := field("secret/db", ".data.password"); got != "bmV3" {
			t.Errorf("got the password %q, want the newer one", got)
		}
		for name, volume := range volumes {
			c.kubectl("wait", "--for=jsonpath={.status.phase}=Bound", "pvc/"+name, "--timeout=1m")
			if got := field("pvc/"+name, ".spec.volumeName"); got != volume {
				t.Errorf("the claim %s has the volume %s, want %s", name, got, volume)
			}
		}
		c.kubectl("wait", "--for=condition=Ready", "pod/a", "--timeout=2m")
		if got := c.kubectl("exec", "a", "--", "bash", "-c", "echo $(</data/mine)"); strings.TrimSpace(got) != volumes["a"] {
			t.Errorf("the pod finds %q, want %q", got, volumes["a"])
		}
	})

	c.step("a full disk erases the oldest", func(t *testing.T) {
		for _, name := range []string{"b", "young", "a"} {
			c.kubectl("delete", "pod,pvc", name, "--ignore-not-found")
			awaitKept(name)
			time.Sleep(time.Second) // dates have no finer grain
		}
		c.startClaim("a", "cp-1")
		c.kubectl("wait", "--for=condition=Ready", "pod/a", "--timeout=2m")
		if got := field("pvc/a", ".spec.volumeName"); got == volumes["a"] {
			t.Errorf("a new claim has got the old volume %s", got)
		}
		c.exec("cp-1", "sh", "-c", "head -c 37M /dev/zero >/var/lib/volumes/filler")
		took := eventually(t, 2*time.Minute, "room on the disk", func() error {
			if left := c.exec("cp-1", "ls", "/var/lib/volumes"); strings.Contains(left, volumes["b"]) {
				return fmt.Errorf("it has %s", left)
			}
			return nil
		})
		t.Log("the oldest volume was erased after", took)
		events := c.kubectl("get", "events", "-n", "default", "--field-selector=reason=ErasedEarly")
		if !strings.Contains(events, "shop/b is erased: the disk of /var/lib/volumes on cp-1 is nearly full") {
			t.Errorf("got the events %q, want one for shop/b", events)
		}
		t.Log(c.by("cp-1", 0, "brought back, 0 refused", "backup undelete -n shop --yes pv/"+volumes["young"]))
		c.exec("cp-1", "sh", "-c", "cat /var/lib/volumes/$0_*/mine /var/lib/volumes/$1_*/mine", volumes["young"], volumes["a"])
	})

	c.step("an administrator erases one", func(*testing.T) {
		c.eraseDeletedVolumes()
		c.kubectl("wait", "--for=delete", "pv/"+volumes["a"], "--timeout=2m")
		c.exec("cp-1", "sh", "-c", "cat /var/lib/volumes/$0_*/mine && ! ls -d /var/lib/volumes/$1_*", volumes["young"], volumes["a"])
		c.awaitOutput("cp-1", "watchers: 0", "echo watchers: $("+strings.Join(adminEnvironment, " ")+" kubectl get pods -A -l k8s-app=local-path-watcher -o name | wc -l)")
	})
}

// TestDeletedVolumesOnTheKubeletsDisk has the volumes on the worker's only file system.
func TestDeletedVolumesOnTheKubeletsDisk(t *testing.T) {
	c := newCluster(t, "shared", "10.95.8", "cp-1=11", "w-1=21")
	nodes := "load_balancer \"vip\" {}\n" + nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21")
	file := c.write(nodes)
	c.must("apply", "-f", file)
	c.copyImage("slipway.local/loadbalancer:"+c.imageTag("loadbalancer"), "cp-1", "w-1")
	c.startClaim("a", "w-1")
	c.awaitClaim("a", "w-1")
	volume := c.kubectl("get", "pvc/a", "-o", "jsonpath={.spec.volumeName}")
	kubectl := strings.Join(adminEnvironment, " ") + " kubectl "

	c.step("a restore does not carry out an old decision to erase", func(t *testing.T) {
		c.kubectl("delete", "pod,pvc", "a")
		c.awaitOutput("cp-1", "Running", kubectl+"get pods -A -l k8s-app=local-path-watcher")
		t.Log(c.must("status", "-f", file))
		c.kubectl("drain", "w-1", "--ignore-daemonsets", "--delete-emptydir-data", "--dry-run=server")
		c.kubectl("-n", "slipway-volumes", "scale", "deployment", "local-path-provisioner", "--replicas=0")
		c.kubectl("-n", "slipway-volumes", "wait", "--for=delete", "pods", "--all", "--timeout=2m")
		c.eraseDeletedVolumes()
		if r := c.runOn("cp-1", "sh", "-c", kubectl+`patch pv $0 -p '{"spec":{"claimRef":null}}'`, volume); !strings.Contains(r.stderr, "is being erased") {
			t.Errorf("binding a marked volume: got %q, want a refusal", r.stdout+r.stderr)
		}
		archive, identity := c.archive(file)
		c.must("backup", "restore", "-f", file, archive, "--identity", identity, "--yes")
		c.kubectl("-n", "slipway-volumes", "scale", "deployment", "local-path-provisioner", "--replicas=1")
		c.awaitOutput("cp-1", "Running", kubectl+"get pods -A -l k8s-app=local-path-watcher")
		if !c.claimHasFile("a", "w-1") {
			t.Error("the data is gone")
		}
	})

	c.step("it goes before the kubelet evicts", func(t *testing.T) {
		var disk syscall.Statfs_t
		text, err := os.ReadFile(file)
		if err := errors.Join(err, syscall.Statfs(c.dir, &disk)); err != nil {
			t.Fatal(err)
		}
		near := fmt.Sprintf(`"imagefs.available" = "%d"`, int64(disk.Bavail)*disk.Bsize-2<<30)
		if err := os.WriteFile(file, []byte(strings.Replace(string(text), `"imagefs.available" = "2%"`, near, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		c.must("apply", "-f", file, "--yes")
		c.kubectl("wait", "--for=delete", "pv/"+volume, "--timeout=2m")
		events := c.kubectl("get", "events", "-A")
		if c.claimHasFile("a", "w-1") || !strings.Contains(events, "ErasedEarly") || strings.Contains(events, "NodeHasDiskPressure") {
			t.Errorf("want the data erased, with an Event and without disk pressure; got:\n%s", events)
		}
	})
}

// eraseDeletedVolumes waits until the volumes of deleted claims are released, and asks for their erasure.
func (c *cluster) eraseDeletedVolumes() {
	c.t.Helper()
	claimed := c.kubectl("get", "pvc", "-A", "-o", "jsonpath={..spec.volumeName}")
	for _, name := range strings.Fields(c.kubectl("get", "pv", "-o", "jsonpath={.items[*].metadata.name}")) {
		if !strings.Contains(claimed, name) {
			c.kubectl("wait", "--for=jsonpath={.status.phase}=Released", "pv/"+name, "--timeout=1m")
			c.kubectl("annotate", "pv", name, "slipway.dev/erase=now")
		}
	}
}
