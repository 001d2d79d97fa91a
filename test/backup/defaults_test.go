//go:build torture

package backup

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

	"github.com/slipway/slipway/test/harness"
)

// plantedValue is a value in a ConfigMap, a Secret and a pod's environment. No backup may show it.
const plantedValue = "planted-7f3a9c41"

// TestDefaults uses the cluster file of the README and no other setting. Each machine has a disk of its own, so the
// kubelet's own thresholds hold.
func TestDefaults(t *testing.T) {
	const outsider = "w-2"
	c := harness.NewClusterWith(t, []string{"--loop-disks"}, "defaults", "10.58.7", "cp-1=11", "w-1=21", outsider+"=22")
	writeReadmeFile(c)
	backups := filepath.Join(c.Dir, ".slipway", "prod", "backups")
	c.Step("apply", func(*testing.T) {
		c.Must("node", "scan", "--yes")
		c.Must("apply", "--yes=false")
		c.CopyImage("slipway.local/loadbalancer:"+c.ImageTag("loadbalancer"), "cp-1", "w-1")
		openShop(c)
	})
	c.Step("a machine outside reaches no pod", func(*testing.T) { isClosedTo(c, outsider, "w-1") })
	c.Step("the timer makes a backup, and an apply fetches it", func(t *testing.T) {
		letBackupTimerElapse(c, "cp-1")
		c.ReplaceIn(filepath.Join(c.Dir, "cluster.hcl"), `role    = "worker"`, `role = "worker"`+"\n"+`labels = { rack = "a" }`)
		c.Must("apply", "--yes=false")
		hidesPlantedValue(c, backups)
		if got, _ := filepath.Glob(filepath.Join(backups, "prod-*[0-9a-f][0-9a-f].slipway")); len(got) != 1 {
			t.Errorf("the state directory has the scheduled backups %q, want one", got)
		}
		c.Says(c.Run("status"), 0, "healthy", "/var/backups/slipway", "slipway backup create")
	})
	c.Step("a deleted namespace comes back with its data", func(*testing.T) {
		closeShop(c)
		c.Must("backup", "undelete", "-n", "shop", "--yes")
		shopHasStarted(c, 2)
	})
	c.Step("the state directory alone restores the cluster", func(t *testing.T) {
		c.Lab("down", "cp-1")
		c.LabUp("cp-1=11")
		harness.NoError(t, os.Remove(filepath.Join(os.Getenv("HOME"), ".ssh", "known_hosts")))
		c.Must("node", "scan", "--yes")
		c.Must("backup", "restore", "--accept", "replace-original", "--yes")
		shopHasStarted(c, 2)
		if got := c.Kubectl("-n", "shop", "get", "configmap", "settings", "-o=jsonpath={.data.password}"); got != plantedValue {
			t.Errorf("the ConfigMap has %q, want %q", got, plantedValue)
		}
		harness.Eventually(t, 2*time.Minute, "figures of metrics-server", func() error {
			if r := c.Run("kubectl", "top", "nodes"); r.Code != 0 {
				return errors.New(r.Stderr)
			}
			return nil
		})
	})
}

// TestDefaultsByHand is [TestDefaults] for a cluster of init and join.
func TestDefaultsByHand(t *testing.T) {
	const outsider = "w-2"
	c := harness.NewClusterWith(t, []string{"--loop-disks", "--nat"}, "defhand", "10.58.8", "cp-1=11", "w-1=21", outsider+"=22")
	c.Bring("cp-1", "w-1")
	c.Step("init and join", func(*testing.T) {
		printed := c.ParseJoin(c.By("cp-1", 0, "The control plane is up", "init --bundle /opt/slipway.bundle --endpoint "+c.Net+".100:6443"))
		c.Put(printed.Token, 0o600, "w-1")
		c.By("w-1", 0, "is a node of the cluster", printed.WithoutHash()+printed.Hash)
		c.CopyImage("slipway.local/loadbalancer:"+c.ImageTag("loadbalancer"), "cp-1", "w-1")
		openShop(c)
	})
	c.Step("a machine outside reaches no pod", func(*testing.T) { isClosedTo(c, outsider, "w-1") })
	c.Step("the timer makes a backup", func(*testing.T) {
		letBackupTimerElapse(c, "cp-1")
		hidesPlantedValue(c, c.Inside("cp-1", "var/backups/slipway"))
		c.By("cp-1", 0, "slipway backup create", "status")
	})
	c.Step("a deleted namespace comes back with its data", func(*testing.T) {
		closeShop(c)
		c.By("cp-1", 0, "", "backup undelete -n shop --yes")
		shopHasStarted(c, 2)
	})
}

// writeReadmeFile writes the README's cluster file with the lab's addresses and user. The SSH key is in a new home
// folder, and the bundle beside the file.
func writeReadmeFile(c *harness.Cluster) {
	t := c.T
	readme, err := os.ReadFile(filepath.Join(c.Root, "README.md"))
	harness.NoError(t, err)
	block := regexp.MustCompile("(?s)```hcl\n(.*?)```").FindSubmatch(readme)
	if block == nil {
		t.Fatal("the README has no cluster file")
	}
	file := strings.NewReplacer("10.0.0.", c.Net+".", `"debian"`, `"root"`).Replace(string(block[1]))
	harness.NoError(t, os.WriteFile(filepath.Join(c.Dir, "cluster.hcl"), []byte(file), 0o600))
	harness.NoError(t, os.Symlink(c.Bundle(), filepath.Join(c.Dir, filepath.Base(c.Bundle()))))
	key, err := os.ReadFile(filepath.Join(c.LabDir(), "id_ed25519"))
	harness.NoError(t, err)
	home := t.TempDir()
	harness.NoError(t, os.Mkdir(filepath.Join(home, ".ssh"), 0o700))
	harness.NoError(t, os.WriteFile(filepath.Join(home, ".ssh", "id_ed25519"), key, 0o600))
	t.Setenv("HOME", home)
	t.Setenv("SLIPWAY_SSH_CONFIG", "") // "none" turns the default keys off
}

// openShop creates the namespace shop. Its one pod adds a line to a file in its volume whenever it starts.
func openShop(c *harness.Cluster) {
	c.T.Helper()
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
`, plantedValue, c.ImageTag("loadbalancer"))
	c.Exec("cp-1", "sh", "-c", `echo "$0" | `+strings.Join(harness.AdminEnvironment, " ")+" kubectl apply -f -", objects)
	shopHasStarted(c, 1)
}

// closeShop deletes the namespace, and gives the provisioner time to delete its volume.
func closeShop(c *harness.Cluster) {
	c.Kubectl("delete", "namespace", "shop")
	time.Sleep(30 * time.Second)
}

// shopHasStarted waits until the pod of the shop finds at least so many starts in its volume.
func shopHasStarted(c *harness.Cluster, times int) {
	c.T.Helper()
	read := strings.Join(harness.AdminEnvironment, " ") + " kubectl -n shop exec db-0 -- cat /data/starts"
	harness.Eventually(c.T, 4*time.Minute, "the data of the shop", func() error {
		if r := c.RunOn("cp-1", "sh", "-c", read); strings.Count(r.Stdout, "start\n") < times {
			return fmt.Errorf("got %q, want %d starts: %s", r.Stdout, times, r.Stderr)
		}
		return nil
	})
}

// isClosedTo gives the outsider routes to the pods and Services through node. Nothing listens in the shop's pod, so a
// refusal shows that a packet has arrived. The node itself gets one.
func isClosedTo(c *harness.Cluster, outsider, node string) {
	c.T.Helper()
	pod := c.Kubectl("-n", "shop", "get", "pod", "db-0", "-o=jsonpath={.status.podIP}")
	service := c.Kubectl("-n", "shop", "get", "service", "db", "-o=jsonpath={.spec.clusterIP}")
	for _, address := range []string{pod, service} {
		c.Exec(outsider, "ip", "route", "add", address, "via", c.At(node))
	}
	isAnswered := func(from, address string) bool {
		const timedOut = 124
		return c.RunOn(from, "timeout", "3", "bash", "-c", ": </dev/tcp/"+address).Code != timedOut
	}
	for _, address := range []string{pod + "/7", service + "/7", c.At(node) + "/10250", c.At("cp-1") + "/2379"} {
		if isAnswered(outsider, address) {
			c.T.Errorf("%s gets an answer from %s, want none", outsider, address)
		}
		if !isAnswered("cp-1", address) {
			c.T.Errorf("cp-1 gets no answer from %s, want one", address)
		}
	}
}

// letBackupTimerElapse moves the next start of the machine's timer to now, and waits for the backup.
func letBackupTimerElapse(c *harness.Cluster, machine string) {
	c.T.Helper()
	c.Exec(machine, "sh", "-ec", `d=/run/systemd/system/slipway-backup.timer.d; mkdir $d
		printf '[Timer]\nOnActiveSec=1s\nRandomizedDelaySec=0\n' >$d/now.conf
		systemctl daemon-reload; systemctl restart slipway-backup.timer`)
	harness.Eventually(c.T, 2*time.Minute, "a backup on "+machine, func() error {
		const done = "ls /var/backups/slipway | grep -v apply | grep 'slipway$' && ! systemctl is-active slipway-backup.service | grep activating"
		if c.RunOn(machine, "sh", "-c", done).Code != 0 {
			return errors.New(c.Exec(machine, "journalctl", "-u", "slipway-backup", "-n", "20"))
		}
		return nil
	})
	c.Exec(machine, "sh", "-ec", "rm -r /run/systemd/system/slipway-backup.timer.d; systemctl daemon-reload")
}

// hidesPlantedValue checks that the folder has a backup and no key. No part of a backup may show [plantedValue], also if unpacked.
func hidesPlantedValue(c *harness.Cluster, folder string) {
	t := c.T
	t.Helper()
	if found, _ := filepath.Glob(filepath.Join(folder, "*.slipway")); len(found) == 0 {
		t.Fatalf("%s has no backup", folder)
	}
	files, err := os.ReadDir(folder)
	harness.NoError(t, err)
	for _, file := range files {
		path := filepath.Join(folder, file.Name())
		entries, err := exec.Command("tar", "-tf", path).Output()
		if err != nil {
			t.Fatalf("%s is no backup: %v", path, err)
		}
		for entry := range strings.FieldsSeq(string(entries)) {
			content, err := exec.Command("tar", "-xOf", path, entry).Output()
			harness.NoError(t, err)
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
	tree := harness.BuildRelease(t, harness.FirstRelease, harness.KubernetesVersion())
	c := harness.NewCluster(t, "defold", "10.58.9", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21", outsider+"=22")
	binary, root := c.Binary, c.Root
	c.Binary, c.Root = filepath.Join(tree, "bin", "slipway"), tree
	c.Must("apply", "-f", c.Write(harness.Planes(1, 2, 3)))
	c.CopyImage("slipway.local/loadbalancer:"+c.ImageTag("loadbalancer"), "cp-1", "w-1")
	openShop(c)
	c.Binary, c.Root = binary, root
	file := c.Write(harness.Planes(1, 2, 3))
	c.Step("one apply", func(t *testing.T) {
		c.Says(c.Run("apply", "--yes=false"), 3, "no longer reach pods", "2379/tcp")
		stop := c.KeepWriting()
		c.Must("apply")
		if failed := stop(); len(failed) > 0 {
			t.Errorf("these requests have failed, want none: %v", failed)
		}
		c.Want(0, "plan")
		c.BecomesHealthy(file)
		hidesPlantedValue(c, filepath.Join(c.Dir, ".slipway", c.Name, "backups"))
	})
	c.Step("a machine outside reaches no pod", func(*testing.T) { isClosedTo(c, outsider, "w-1") })
	c.Step("a volume from before comes back", func(*testing.T) {
		closeShop(c)
		c.Must("backup", "undelete", "-n", "shop", "--yes")
		shopHasStarted(c, 2)
	})
}
