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
)

// TestAccidents is a bad day on a small cluster. The first apply fails in several ways. Later, things break and doctor
// finds them, and a namespace is deleted and comes back.
func TestAccidents(t *testing.T) {
	c := newCluster(t, "accidents", "10.73.0", "cp-1=11", "w-1=21")
	key, err := os.ReadFile(filepath.Join(c.labDir(), "id_ed25519.pub"))
	if err != nil {
		t.Fatal(err)
	}
	scheduled := fmt.Sprintf("backup {\n schedule = \"yearly\"\n verify = \"yearly\"\n recipients = [%q]\n}\n", bytes.TrimSpace(key))
	const balanced = "load_balancer \"node_local\" {}\n"       // its image has a shell, for the test's own pods
	const open = "pod_security { enforce = \"privileged\" }\n" // doctor must warn of it
	file := c.writeSingle(scheduled + balanced + open + nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21"))
	c.step("failures name the machine and the remedy", func(*testing.T) { c.failuresNameTheRemedy(file) })
	c.kubectl("create", "namespace", "shop")
	c.createInShop(c.webShop(1))
	c.inShop("rollout", "status", "deployment/web", "--timeout=3m")
	c.doctorFindsNothing()
	c.doctorSays("", 0, "no Pod Security level is enforced", "default, shop")
	c.part("doctor explains objects", c.doctorExplains)
	c.part("the support bundle has no secrets", c.bundleHasNoSecrets)
	c.part("doctor does without the file or the keys", c.doctorDoesWithout)
	c.step("a namespace is undeleted", c.undeletesNamespace)
	c.part("backups are shown and compared", c.readsArchive)
}

// doctorSays waits until slipway doctor ARGUMENTS ends with that code and says all of parts.
func (c *cluster) doctorSays(arguments string, code int, parts ...string) {
	c.t.Helper()
	eventually(c.t, 2*time.Minute, "doctor "+arguments, func() error {
		r := c.run(strings.Fields("doctor " + arguments)...)
		if r.code != code || slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(r.stdout+r.stderr, p) }) {
			return fmt.Errorf("exit %d, want %d and %q\n%s%s", r.code, code, parts, r.stdout, r.stderr)
		}
		c.t.Log(r.stdout)
		return nil
	})
}

func (c *cluster) doctorExplains(*testing.T) {
	c.doctorSays("service shop/web", 0, ":80 answers on cp-1")
	c.doctorSays("pod nobody", 3, "there is no pod default/nobody")
	c.inShop("expose", "deployment", "web", "--name", "wrong", "--port", "81")
	c.doctorSays("service wrong -n shop", 1, "✓ one of them is ready", "targetPort 81, but nothing listens")
	c.createInShop(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: wrong}, spec: {storageClassName: fast, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1}}}}`)
	c.doctorSays("pvc shop/wrong", 1, `"fast", which does not exist`)
	c.kubectl("cordon", "w-1")
	c.inShop("run", "wrong", "--image", c.imageRef("pause"))
	c.doctorSays("pod shop/wrong", 1, "✗ it has a node", "w-1: the node is cordoned")
	c.doctorSays("node w-1", 1, "✓ the node is Ready", "✗ it takes new pods")
	c.inShop("delete", "pod,pvc,service", "wrong")
	c.kubectl("uncordon", "w-1")
}

func (c *cluster) bundleHasNoSecrets(t *testing.T) {
	c.inShop("create", "secret", "generic", "leaky", "--from-literal", "a=planted-in-a-secret")
	c.inShop("run", "leaky", "--image", c.imageRef("coredns"), "--env", "A=planted-variable", "--annotations", "a=planted-note", "--command", "--", "coredns", "-planted-argument")
	c.doctorSays("pod shop/leaky", 1, "crashes", "planted-argument") // which it has logged
	c.exec("cp-1", "sh", "-c", `{ echo marker planted-in-a-secret password=planted-word; cat /etc/kubernetes/pki/sa.key; } >>$(ls /var/log/pods/*_etcd-*/etcd/*.log | tail -1)`)
	c.says(c.run("doctor", "--out", "help.tar.gz"), 1, "Wrote help.tar.gz")
	all, err := exec.Command("tar", "-xOf", filepath.Join(c.dir, "help.tar.gz")).Output()
	if err != nil {
		t.Fatal(err)
	}
	key := strings.Split(c.exec("cp-1", "cat", "/etc/kubernetes/pki/sa.key"), "\n")[1]
	for _, leak := range regexp.MustCompile(`.*(planted|`+regexp.QuoteMeta(key)+`).*`).FindAll(all, 5) {
		t.Errorf("the bundle has %s", leak)
	}
	c.says(result{stdout: string(all)}, 0, "marker [redacted]", "pod shop/leaky crashes", "--etcd-servers", "Started kubelet", "reason: BackOff", "Kubernetes v"+kubernetesVersion())
	c.inShop("delete", "pod,secret", "leaky", "--now")
}

func (c *cluster) doctorDoesWithout(t *testing.T) {
	c.must("kubeconfig", "--out", "admin.conf")
	c.doctorSays("--kubeconfig admin.conf", 0, "no access to machines")
	state := filepath.Join(c.dir, ".slipway")
	if err := os.Rename(state, state+".away"); err != nil {
		t.Fatal(err)
	}
	defer os.Rename(state+".away", state)
	c.exec("w-1", "systemctl", "stop", "kubelet")
	defer c.exec("w-1", "systemctl", "start", "kubelet")
	c.doctorSays("", 1, "w-1: kubelet is stopped", "kubectl logs and exec fail")
	c.says(result{stdout: c.exec("w-1", "sh", "-c", "/var/lib/slipway/bin/slipway-* doctor; echo exit $?")}, 0, "w-1: kubelet is stopped", "exit 1")
}
