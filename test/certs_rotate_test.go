//go:build torture

package test

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/pki"
)

// TestRotate replaces all keys under load, while a worker is off and a colleague keeps an old state directory. It then
// extends the CAs.
func TestRotate(t *testing.T) {
	c := newCluster(t, "rotate", "10.171.0", highlyAvailableMachines()...)
	running := "load_balancer \"vip\" {}\n" + nodeBlock("cp-1", "control-plane", "11") + nodeBlock("cp-2", "control-plane", "12") +
		nodeBlock("cp-3", "control-plane", "13") + nodeBlock("w-1", "worker", "21")
	watched := filepath.Join(c.dir, "watched.hcl") // drill watch needs every machine of its file
	noError(t, os.Rename(c.write(running), watched))
	file := c.write(running + nodeBlock("w-2", "worker", "22"))
	c.must("apply", "-f", file)
	c.kubectlInShell("create secret generic kept --from-literal=word=swordfish")
	c.kubectlInShell(`apply -f - <<'END'
{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token,
 metadata: {name: lasting, annotations: {kubernetes.io/service-account.name: default}}}
END`)
	colleague := c.checkout("colleague", true)
	c.exec("cp-1", "cp", "-r", "/etc/kubernetes/pki", "/root/stolen")
	oldKeys, oldHash := c.storedKeys(), c.caHash("w-1")
	// A pod with an older client library never reads the CA again. Its kubelet replaces only its token.
	pod := c.withToken(probe{url: "https://" + c.net + ".100:6443/api", ca: oldKeys.TrustBundle(pki.KubernetesCA)})
	c.kubectl("drain", "w-2", "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=3m") // the load must not run there

	c.part("other changes are refused", func(*testing.T) {
		edited := c.checkout("edited", true)
		c.replaceIn(edited, `role = "worker"`, `role = "worker"`+"\nlabels = { a = \"b\" }")
		c.says(c.run("certs", "rotate", "--yes", "-f", edited), 3, "more than its keys", `node "w-1"`)
		c.says(c.run("certs", "rotate", "--finish", "--yes", "-f", file), 3, "no rotation to finish")
		c.says(c.run("certs", "rotate", "--dry-run", "-f", file), 2, "trust", "issue", "kube-apiserver")
	})
	c.lab("kill", "w-2")
	c.step("the new keys are used", func(*testing.T) {
		c.goesUnnoticed(watched, pod, func() {
			c.says(c.run("certs", "rotate", "--yes", "-f", file), 0, "Secret default/lasting", "node w-2")
		})
	})
	c.part("the last phase waits for what needs the old keys", func(*testing.T) {
		c.says(c.run("certs", "rotate", "--finish", "--yes", "-f", file), 1, "Secret default/lasting", "node w-2")
	})
	c.kubectlInShell(`patch secret lasting -p '{"data":{"token":null}}'`)
	c.step("the old keys go", func(*testing.T) {
		c.goesUnnoticed(watched, c.withToken(pod), func() { c.want(8, "certs", "rotate", "--finish", "--accept=broken-workloads", "--yes", "-f", file) })
	})
	c.part("a colleague follows, and the worker catches up", func(*testing.T) {
		c.lab("start", "w-2")
		c.kubectl("uncordon", "w-2")
		c.must("apply", "-f", colleague)
		c.want(0, "plan", "-f", file)
		c.want(0, "status", "-f", file)
	})
	c.part("the data is there, and the old keys are useless", func(t *testing.T) {
		if got := c.kubectlInShell("get secret kept -o jsonpath={.data.word}"); got != base64.StdEncoding.EncodeToString([]byte("swordfish")) {
			t.Errorf("the Secret has %q", got)
		}
		if c.caHash("w-1") == oldHash {
			t.Error("w-1 has the CA from before")
		}
		c.oldKeysAreUseless(oldKeys, pod.header)
		// The token was signed again, and a client that knows only the old CA still recognises the server.
		c.kubectlInShell("--kubeconfig=/dev/null --certificate-authority=/root/stolen/ca.crt --server=https://" + c.at("cp-1") +
			`:6443 --token="$(kubectl get secret lasting -o jsonpath={.data.token} | base64 -d)" auth whoami`)
		trusted := c.kubectlInShell("-n kube-system get configmap extension-apiserver-authentication -o jsonpath={.data}")
		for _, name := range []string{"ca.crt", "front-proxy-ca.crt"} {
			old, err := os.ReadFile(filepath.Join(c.inside("cp-1", "/root/stolen"), name))
			if err != nil || strings.Contains(trusted, strings.Split(string(old), "\n")[1]) {
				t.Errorf("aggregated API servers still trust the old %s (%v)", name, err)
			}
		}
	})
	c.part("the CAs are extended", func(*testing.T) {
		c.replaceIn(file, `node "cp-1"`, "pki { ca_lifetime = \"175200h\" }\n"+`node "cp-1"`)
		r := c.run("certs", "extend", "--yes", "-f", file)
		end := c.storedKeys().CAsEnd()
		c.says(r, 0, end.UTC().Format(time.DateOnly))
		if left := time.Until(end); left < 175199*time.Hour {
			c.t.Errorf("the CAs end in %s, want 175200h", left)
		}
		c.want(0, "plan", "-f", file)
		c.want(0, "status", "-f", file)
	})
}

// TestKilledRotations kills each of the two commands of a rotation once, or KILLS times. The same command continues it.
func TestKilledRotations(t *testing.T) {
	c := newCluster(t, "killrot", "10.172.0", highlyAvailableMachines()...)
	file := c.write(highlyAvailable())
	c.must("apply", "-f", file)
	before := c.loaded()
	random := seeded(t)
	for _, command := range []struct {
		args  []string
		turns int // of control planes: three in each phase
	}{
		{[]string{"certs", "rotate"}, 6},
		{[]string{"certs", "rotate", "--finish", "--wait"}, 3},
	} {
		args := append(command.args, "--yes", "-f", file)
		for range killCount(t, 1) {
			at := pointInRollout(random, command.turns)
			doing := c.killed(at, args...)
			t.Logf("%s: killed at %v (%s)", strings.Join(command.args, " "), at, doing)
			if doing == finished {
				break
			}
		}
		c.must(args...)
	}
	c.unlost(before)
	c.want(0, "plan", "-f", file)
	c.want(0, "status", "-f", file)
}

// kubectlInShell runs kubectl on cp-1, with arguments for the shell, and returns what it printed.
func (c *cluster) kubectlInShell(args string) string {
	return strings.TrimSpace(c.exec("cp-1", "sh", "-c", "export KUBECONFIG=/etc/kubernetes/admin.conf; kubectl "+args))
}
