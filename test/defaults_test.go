//go:build torture

package test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
)

// plantedValue is a value in a ConfigMap, a Secret and a pod's environment. No backup may show it.
const plantedValue = "planted-7f3a9c41"

// TestDefaults uses the cluster file of the README and no other setting. Each machine has a disk of its own, so the
// kubelet's own thresholds hold.
func TestDefaults(t *testing.T) {
	const outsider = "w-2"
	c := newClusterWith(t, []string{"--loop-disks"}, "defaults", "10.58.7", "cp-1=11", "w-1=21", outsider+"=22")
	c.writeReadmeFile()
	backups := filepath.Join(c.dir, ".slipway", "prod", "backups")
	c.step("apply", func(*testing.T) {
		c.must("node", "scan", "--yes")
		c.must("apply", "--yes=false")
		c.copyImage("slipway.local/loadbalancer:"+c.imageTag("loadbalancer"), "cp-1", "w-1")
		c.openShop()
	})
	c.step("a machine outside reaches no pod", func(*testing.T) { c.isClosedTo(outsider, "w-1") })
	c.step("the timer makes a backup, and an apply fetches it", func(t *testing.T) {
		c.letBackupTimerElapse("cp-1")
		c.replaceIn(filepath.Join(c.dir, "cluster.hcl"), `role    = "worker"`, `role = "worker"`+"\n"+`labels = { rack = "a" }`)
		c.must("apply", "--yes=false")
		c.hidesPlantedValue(backups)
		if got, _ := filepath.Glob(filepath.Join(backups, "prod-*[0-9a-f][0-9a-f].slipway")); len(got) != 1 {
			t.Errorf("the state directory has the scheduled backups %q, want one", got)
		}
		c.says(c.run("status"), 0, "healthy", "/var/backups/slipway", "slipway backup create")
	})
	c.step("a deleted namespace comes back with its data", func(*testing.T) {
		c.closeShop()
		c.must("backup", "undelete", "-n", "shop", "--yes")
		c.shopHasStarted(2)
	})
	c.step("the state directory alone restores the cluster", func(t *testing.T) {
		c.lab("down", "cp-1")
		c.labUp("cp-1=11")
		noError(t, os.Remove(filepath.Join(os.Getenv("HOME"), ".ssh", "known_hosts")))
		c.must("node", "scan", "--yes")
		c.must("backup", "restore", "--accept", "replace-original", "--yes")
		c.shopHasStarted(2)
		if got := c.kubectl("-n", "shop", "get", "configmap", "settings", "-o=jsonpath={.data.password}"); got != plantedValue {
			t.Errorf("the ConfigMap has %q, want %q", got, plantedValue)
		}
		eventually(t, 2*time.Minute, "figures of metrics-server", func() error {
			if r := c.run("kubectl", "top", "nodes"); r.code != 0 {
				return errors.New(r.stderr)
			}
			return nil
		})
	})
}

// TestDefaultsByHand is [TestDefaults] for a cluster of init and join.
func TestDefaultsByHand(t *testing.T) {
	const outsider = "w-2"
	c := newClusterWith(t, []string{"--loop-disks", "--nat"}, "defhand", "10.58.8", "cp-1=11", "w-1=21", outsider+"=22")
	c.bring("cp-1", "w-1")
	c.step("init and join", func(*testing.T) {
		printed := c.parseJoin(c.by("cp-1", 0, "The control plane is up", "init --bundle /opt/slipway.bundle --endpoint "+c.net+".100:6443"))
		c.put(printed.token, 0o600, "w-1")
		c.by("w-1", 0, "is a node of the cluster", printed.withoutHash()+printed.hash)
		c.copyImage("slipway.local/loadbalancer:"+c.imageTag("loadbalancer"), "cp-1", "w-1")
		c.openShop()
	})
	c.step("a machine outside reaches no pod", func(*testing.T) { c.isClosedTo(outsider, "w-1") })
	c.step("the timer makes a backup", func(*testing.T) {
		c.letBackupTimerElapse("cp-1")
		c.hidesPlantedValue(c.inside("cp-1", "var/backups/slipway"))
		c.by("cp-1", 0, "slipway backup create", "status")
	})
	c.step("a deleted namespace comes back with its data", func(*testing.T) {
		c.closeShop()
		c.by("cp-1", 0, "", "backup undelete -n shop --yes")
		c.shopHasStarted(2)
	})
}

// writeReadmeFile writes the README's cluster file with the lab's addresses and user. The SSH key is in a new home
// folder, and the bundle beside the file.
func (c *cluster) writeReadmeFile() {
	t := c.t
	readme, err := os.ReadFile(filepath.Join(c.root, "README.md"))
	noError(t, err)
	block := regexp.MustCompile("(?s)```hcl\n(.*?)```").FindSubmatch(readme)
	if block == nil {
		t.Fatal("the README has no cluster file")
	}
	file := strings.NewReplacer("10.0.0.", c.net+".", `"debian"`, `"root"`).Replace(string(block[1]))
	noError(t, os.WriteFile(filepath.Join(c.dir, "cluster.hcl"), []byte(file), 0o600))
	noError(t, os.Symlink(c.bundle(), filepath.Join(c.dir, filepath.Base(c.bundle()))))
	key, err := os.ReadFile(filepath.Join(c.labDir(), "id_ed25519"))
	noError(t, err)
	home := t.TempDir()
	noError(t, os.Mkdir(filepath.Join(home, ".ssh"), 0o700))
	noError(t, os.WriteFile(filepath.Join(home, ".ssh", "id_ed25519"), key, 0o600))
	t.Setenv("HOME", home)
	t.Setenv("SLIPWAY_SSH_CONFIG", "") // "none" turns the default keys off
}

// openShop creates the namespace shop. Its one pod adds a line to a file in its volume whenever it starts.
func (c *cluster) openShop() {
	c.t.Helper()
	objects := fmt.Sprintf(`
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: shop}, data: {password: %[1]s}}
---
{apiVersion: v1, kind: Secret, metadata: {name: login, namespace: shop}, stringData: {password: %[1]s}}
---
{apiVersion: v1, kind: Service, metadata: {name: db, namespace: shop}, spec: {selector: {app: db}, ports: [{port: 7}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: db
        image: slipway.local/loadbalancer:%[2]s
        imagePullPolicy: Never
        command: [bash, -c, "echo start >>/data/starts; sleep infinity"]
        env: [{name: PASSWORD, value: %[1]s}]
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
`, plantedValue, c.imageTag("loadbalancer"))
	c.exec("cp-1", "sh", "-c", `echo "$0" | `+strings.Join(adminEnvironment, " ")+" kubectl apply -f -", objects)
	c.shopHasStarted(1)
}

// closeShop deletes the namespace, and gives the provisioner time to delete its volume.
func (c *cluster) closeShop() {
	c.kubectl("delete", "namespace", "shop")
	time.Sleep(30 * time.Second)
}

// shopHasStarted waits until the pod of the shop finds at least so many starts in its volume.
func (c *cluster) shopHasStarted(times int) {
	c.t.Helper()
	read := strings.Join(adminEnvironment, " ") + " kubectl -n shop exec db-0 -- cat /data/starts"
	eventually(c.t, 4*time.Minute, "the data of the shop", func() error {
		if r := c.runOn("cp-1", "sh", "-c", read); strings.Count(r.stdout, "start\n") < times {
			return fmt.Errorf("got %q, want %d starts: %s", r.stdout, times, r.stderr)
		}
		return nil
	})
}

// isClosedTo gives the outsider routes to the pods and Services through node. Nothing listens in the shop's pod, so a
// refusal shows that a packet has arrived. The node itself gets one.
func (c *cluster) isClosedTo(outsider, node string) {
	c.t.Helper()
	pod := c.kubectl("-n", "shop", "get", "pod", "db-0", "-o=jsonpath={.status.podIP}")
	service := c.kubectl("-n", "shop", "get", "service", "db", "-o=jsonpath={.spec.clusterIP}")
	for _, address := range []string{pod, service} {
		c.exec(outsider, "ip", "route", "add", address, "via", c.at(node))
	}
	isAnswered := func(from, address string) bool {
		const timedOut = 124
		return c.runOn(from, "timeout", "3", "bash", "-c", ": </dev/tcp/"+address).code != timedOut
	}
	for _, address := range []string{pod + "/7", service + "/7", c.at(node) + "/10250", c.at("cp-1") + "/2379"} {
		if isAnswered(outsider, address) {
			c.t.Errorf("%s gets an answer from %s, want none", outsider, address)
		}
		if !isAnswered("cp-1", address) {
			c.t.Errorf("cp-1 gets no answer from %s, want one", address)
		}
	}
}

// letBackupTimerElapse moves the next start of the machine's timer to now, and waits for the backup.
func (c *cluster) letBackupTimerElapse(machine string) {
	c.t.Helper()
	c.exec(machine, "sh", "-ec", `d=/run/systemd/system/slipway-backup.timer.d; mkdir $d
		printf '[Timer]\nOnActiveSec=1s\nRandomizedDelaySec=0\n' >$d/now.conf
		systemctl daemon-reload; systemctl restart slipway-backup.timer`)
	eventually(c.t, 2*time.Minute, "a backup on "+machine, func() error {
		const done = "ls /var/backups/slipway | grep -v apply | grep 'slipway$' && ! systemctl is-active slipway-backup.service | grep activating"
		if c.runOn(machine, "sh", "-c", done).code != 0 {
			return errors.New(c.exec(machine, "journalctl", "-u", "slipway-backup", "-n", "20"))
		}
		return nil
	})
	c.exec(machine, "sh", "-ec", "rm -r /run/systemd/system/slipway-backup.timer.d; systemctl daemon-reload")
}

// hidesPlantedValue checks that the folder has a backup and no key. No part of a backup may show [plantedValue], also if unpacked.
func (c *cluster) hidesPlantedValue(folder string) {
	t := c.t
	t.Helper()
	if found, _ := filepath.Glob(filepath.Join(folder, "*.slipway")); len(found) == 0 {
		t.Fatalf("%s has no backup", folder)
	}
	files, err := os.ReadDir(folder)
	noError(t, err)
	for _, file := range files {
		path := filepath.Join(folder, file.Name())
		entries, err := exec.Command("tar", "-tf", path).Output()
		if err != nil {
			t.Fatalf("%s is no backup: %v", path, err)
		}
		for entry := range strings.FieldsSeq(string(entries)) {
			content, err := exec.Command("tar", "-xOf", path, entry).Output()
			noError(t, err)
			if unpacked, err := zstd.DecodeTo(nil, content); err == nil {
				content = unpacked
			}
			for _, secret := range []string{plantedValue, "AGE-SECRET-KEY", "PRIVATE KEY"} {
				if bytes.Contains(content, []byte(secret)) {
					t.Errorf("%s of %s shows %s", entry, path, secret)
				}
			}
		}
	}
}

// TestDefaultsOfEarlierCluster lets the first release make a cluster with a volume. One apply gives it the defaults,
// and no request fails meanwhile.
func TestDefaultsOfEarlierCluster(t *testing.T) {
	const outsider = "w-2"
	tree := buildRelease(t, firstRelease, kubernetesVersion())
	c := newCluster(t, "defold", "10.58.9", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21", outsider+"=22")
	binary, root := c.binary, c.root
	c.binary, c.root = filepath.Join(tree, "bin", "slipway"), tree
	c.must("apply", "-f", c.write(planes(1, 2, 3)))
	c.copyImage("slipway.local/loadbalancer:"+c.imageTag("loadbalancer"), "cp-1", "w-1")
	c.openShop()
	c.binary, c.root = binary, root
	file := c.write(planes(1, 2, 3))
	c.step("one apply", func(t *testing.T) {
		c.says(c.run("apply", "--yes=false"), 3, "no longer reach pods", "2379/tcp")
		stop := c.keepWriting()
		c.must("apply")
		if failed := stop(); len(failed) > 0 {
			t.Errorf("these requests have failed, want none: %v", failed)
		}
		c.want(0, "plan")
		c.becomesHealthy(file)
		c.hidesPlantedValue(filepath.Join(c.dir, ".slipway", c.name, "backups"))
	})
	c.step("a machine outside reaches no pod", func(*testing.T) { c.isClosedTo(outsider, "w-1") })
	c.step("a volume from before comes back", func(*testing.T) {
		c.closeShop()
		c.must("backup", "undelete", "-n", "shop", "--yes")
		c.shopHasStarted(2)
	})
}
