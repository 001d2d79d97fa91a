//go:build torture

package test

import (
	"encoding/base64"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/util/cert"
)

// policyEngine is a webhook for all resources that exempts only namespaces, as Gatekeeper's does with failurePolicy Fail.
const policyEngine = `{apiVersion: v1, kind: Namespace, metadata: {name: policy}}
---
{apiVersion: v1, kind: Secret, metadata: {name: policy, namespace: policy}, data: {crt: %[1]s, key: %[2]s}}
---
{apiVersion: v1, kind: Service, metadata: {name: policy, namespace: policy}, spec: {selector: {app: policy}, ports: [{port: 443, targetPort: 8443}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: policy, namespace: policy}
spec:
  selector: {matchLabels: {app: policy}}
  template:
    metadata: {labels: {app: policy}}
    spec:
      volumes: [{name: tls, secret: {secretName: policy}}]
      containers:
      - name: policy
        image: example.com/webhook:test
        args: [/tls/crt, /tls/key]
        volumeMounts: [{name: tls, mountPath: /tls}]
        readinessProbe: {tcpSocket: {port: 8443}, periodSeconds: 1}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: policy}
webhooks:
- name: check.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Fail
  timeoutSeconds: 3
  clientConfig: {service: {namespace: policy, name: policy}, caBundle: %[1]s}
  namespaceSelector:
    matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [policy, kube-system, kube-node-lease]}]
  rules: [{operations: [CREATE, UPDATE], apiGroups: ["*"], apiVersions: ["*"], resources: ["*"]}]
`

// TestBlockedWrites has one control plane and one worker, in which webhooks, budgets and a full etcd stand in the way.
// It follows the remedies as they are printed.
func TestBlockedWrites(t *testing.T) {
	c := newCluster(t, "blocked", "10.187.0", "cp-1=11", "w-1=21")
	body := nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21")
	file := c.writeSingle(body)
	c.must("apply", "-f", file)

	maintain := []string{"maintain", "w-1", "-f", file, "--yes", "--run", "true", "--reboot", "never"}
	failClosed := func() {
		c.kubectl("patch", "validatingwebhookconfiguration", "policy", "-p", `{"webhooks":[{"name":"check.example.com","failurePolicy":"Fail"}]}`)
	}
	c.step("a webhook runs on the only worker", func(t *testing.T) {
		c.startPolicyEngine(file)
		refusal := c.run(maintain...)
		c.says(refusal, 4, "last pods of the admission webhook check.example.com", "refuses the uncordon")
		c.says(c.run("node", "out", "w-1", "-f", file, "--yes"), 4, "check.example.com")
		if nodes := c.kubectl("get", "nodes"); strings.Contains(nodes, "SchedulingDisabled") {
			t.Errorf("a refusal has cordoned a node:\n%s", nodes)
		}
		c.pasteKubectl(refusal, "patch")
	})

	c.step("two budgets select its pod", func(*testing.T) {
		for _, name := range []string{"a", "b"} {
			c.kubectl("-n", "policy", "create", "pdb", name, "--selector", "app=policy", "--max-unavailable", "1")
		}
		refusal := c.run(maintain...)
		c.says(refusal, 4, "pod policy/policy-", "PodDisruptionBudgets a and b")
		c.pasteKubectl(refusal, "delete pdb")
	})

	c.step("the worker is out, and the webhook has no pods", func(*testing.T) {
		c.must("node", "out", "w-1", "-f", file, "--yes")
		failClosed()
		c.says(c.run("doctor", "-f", file), 1, "the admission webhook check.example.com fails", `"failurePolicy":"Ignore"`)
		refusal := c.run("node", "in", "w-1", "-f", file)
		c.says(refusal, 4, "check.example.com", "has no pods")
		c.pasteKubectl(refusal, "patch")
		c.must("node", "in", "w-1", "-f", file)
	})

	c.part("a backup holds a webhook without pods", func(*testing.T) {
		c.kubectl("-n", "policy", "scale", "deployment", "policy", "--replicas", "0")
		c.kubectl("patch", "validatingwebhookconfiguration", "policy", "--type", "json", "-p", `[{"op":"remove","path":"/webhooks/0/namespaceSelector"}]`)
		failClosed()
		backup, _ := c.archive(file)
		c.kubectl("delete", "validatingwebhookconfiguration", "policy")
		restore := []string{"backup", "restore", "-f", file, backup, "--yes"}
		failure := c.run(append(restore, "--timeout", "45s")...)
		c.says(failure, 1, "check.example.com")
		c.pasteKubectl(failure, "patch")
		c.must(restore...)
	})

	c.part("etcd is full", func(t *testing.T) {
		c.kubectl("delete", "validatingwebhookconfiguration", "policy", "--ignore-not-found")
		c.exec("cp-1", "sh", "-ec", `cd /etc/kubernetes
sed 's/--quota-backend-bytes=[0-9]*/--quota-backend-bytes=33554432/; s/^  uid: ..../  uid: 5a11/' manifests/etcd.yaml >etcd.small
mv etcd.small manifests/etcd.yaml`)
		eventually(t, 2*time.Minute, "a small etcd", func() error {
			if r := c.run("etcd", "status", "-f", file, "-o", "json"); !strings.Contains(r.stdout, `"quota": 33554432`) {
				return fmt.Errorf("exit %d\n%s%s", r.code, r.stdout, r.stderr)
			}
			return nil
		})
		c.etcdctl("cp-1", `for i in $(seq 50); do head -c 1000000 /dev/urandom | base64 -w0 | etcdctl put /slipway-test/$i >/dev/null 2>&1 || exit 0; done; exit 1`)
		c.exec("cp-1", "sh", "-ec", "crictl stop --timeout 0 $(crictl ps -q --name kube-apiserver)") // as a reboot would
		eventually(t, 2*time.Minute, "the API server to start on a full etcd", func() error {
			return c.succeeds("kubectl", "-f", file, "get", "--raw", "/readyz")
		})
		c.says(c.run("plan", "-f", file), 2, "alarm NOSPACE")
		c.must("apply", "-f", file) // which raises the quota again
		c.must("etcd", "alarm", "list", "-f", file)
		c.kubectl("create", "configmap", "written")
		c.says(c.run("apply", "-f", file), 0, "No changes")
	})
}

// startPolicyEngine builds the webhook, and waits until it runs on w-1.
func (c *cluster) startPolicyEngine(file string) {
	c.t.Helper()
	dir := c.t.TempDir()
	build := exec.Command("sh", "-ec", `CGO_ENABLED=0 go build -o "$0/webhook" ./webhook; tar -C "$0" -cf "$0/image.tar" webhook`, dir)
	if said, err := build.CombinedOutput(); err != nil {
		c.t.Fatalf("build the webhook: %v\n%s", err, said)
	}
	image := filepath.Join(dir, "image.tar")
	saveImage(c.t, image, "example.com/webhook:test", "/webhook")
	c.must("image", "load", image, "-f", file, "--node", "w-1")
	chain, key, err := cert.GenerateSelfSignedCertKey("policy.policy.svc", nil, nil)
	noError(c.t, err)
	c.putFile("cp-1", "policy.yaml", fmt.Sprintf(policyEngine, base64.StdEncoding.EncodeToString(chain), base64.StdEncoding.EncodeToString(key)))
	c.kubectl("apply", "-f", "/opt/policy.yaml")
	c.kubectl("-n", "policy", "rollout", "status", "deployment", "policy", "--timeout", "2m")
	eventually(c.t, time.Minute, "the webhook to allow a write", func() error {
		return c.succeeds("kubectl", "-f", file, "label", "--overwrite", "node", "w-1", "checked=yes")
	})
}

// pasteKubectl gives a shell the command of slipway kubectl with that verb, as r has printed it.
func (c *cluster) pasteKubectl(r result, verb string) {
	c.t.Helper()
	c.t.Log(r.stderr)
	line := regexp.MustCompile(`slipway kubectl [^:;]*?` + verb + `( \S+ \S+ -p '[^']*'|.*)`).FindString(r.stderr)
	if line == "" {
		c.t.Fatalf("got\n%s\nwant a command slipway kubectl %s", r.stderr, verb)
	}
	c.paste(line)
}
