//go:build torture

package test

import (
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
)

// wantInDatabase checks whether the file of the machine's etcd has text anywhere, also in free pages.
func (c *cluster) wantInDatabase(machine, text string, want bool) {
	c.t.Helper()
	r := c.runOn(machine, "grep", "-qF", text, layout.EtcdMember+"/snap/db")
	if r.code > 1 {
		c.t.Fatalf("grep on %s: exit %d\n%s", machine, r.code, r.stderr)
	}
	if got := r.code == 0; got != want {
		c.t.Errorf("%q is in the database of %s: got %t, want %t", text, machine, got, want)
	}
}

// storeSecretsInClear stores immutable Secrets as an API server without encryption would. Each has "marzipan!" as base64.
const storeSecretsInClear = `for a in $(seq 20); do { echo; for b in $(seq 100); do
printf 'put /registry/secrets/default/old-%s "{\\"apiVersion\\":\\"v1\\",\\"kind\\":\\"Secret\\",\\"type\\":\\"Opaque\\",\\"immutable\\":true,' $a-$b
printf '\\"metadata\\":{\\"namespace\\":\\"default\\",\\"name\\":\\"old-%s\\",\\"uid\\":\\"%s\\"},\\"data\\":{\\"word\\":\\"bWFyemlwYW4h\\"}}"\n' $a-$b $a-$b
done; echo; echo; } | etcdctl txn --interactive=false >/dev/null || exit 1; done`

const frozenSecret = `apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: frozen}
spec:
  matchConstraints: {resourceRules: [{operations: [UPDATE], apiGroups: [""], apiVersions: [v1], resources: [secrets]}]}
  validations: [{expression: "object.metadata.name != 'old-1-1'"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: frozen}
spec: {policyName: frozen, validationActions: [Deny]}
`

// TestOldSecretsAndEmptyDirs has a cluster with Secrets in clear, as a takeover by an earlier version has left them, and
// a webhook that sees their writes. Then that webhook's only pod gets an emptyDir, and a setting drains its node.
func TestOldSecretsAndEmptyDirs(t *testing.T) {
	c := newCluster(t, "drains", "10.193.0", "cp-1=11", "w-1=21")
	body := nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21")
	file := c.writeSingle(body)
	c.must("apply", "-f", file)
	c.startPolicyEngine(file)

	c.step("Secrets in clear", func(t *testing.T) {
		const planted = "bWFyemlwYW4h"
		c.etcdctl("cp-1", storeSecretsInClear)
		c.putFile("cp-1", "frozen.yaml", frozenSecret)
		c.kubectl("apply", "-f", "/opt/frozen.yaml")
		c.says(c.run("plan", "-f", file), exit.Changes, "Secrets in etcd")
		c.wantInDatabase("cp-1", planted, true)

		refused := c.run("apply", "-f", file, "--yes=false")
		t.Log(refused.stderr)
		c.says(refused, exit.Failed, "default/old-1-1", "validatingadmissionpolicies/frozen")
		if got := strings.Count(c.etcdctl("cp-1", "etcdctl get --prefix /registry/secrets/"), planted); got != 1 {
			t.Errorf("%d Secrets are in clear, want only the one that the policy protects", got)
		}
		c.kubectl("delete", "-f", "/opt/frozen.yaml")
		eventually(t, time.Minute, "the policy to end", func() error {
			return c.succeeds("kubectl", "-f", file, "label", "--dry-run=server", "secret", "old-1-1", "a=b")
		})
		t.Log(c.want(exit.Done, "apply", "-f", file, "--yes=false"))
		c.wantInDatabase("cp-1", planted, false)
		if got := strings.Count(c.kubectl("get", "secrets", "-o", "jsonpath={..data.word}"), planted); got != 2000 {
			t.Errorf("the API has %d of the Secrets, want 2000", got)
		}
		c.want(exit.Done, "plan", "-f", file)
	})
	c.step("a drain asks", func(t *testing.T) {
		c.kubectl("delete", "validatingwebhookconfiguration", "policy")
		c.kubectl("-n", "policy", "patch", "deployment", "policy", "-p", `{"spec":{"template":{"spec":{"volumes":[{"name":"data","emptyDir":{}}]}}}}`)
		c.kubectl("-n", "policy", "rollout", "status", "deployment", "policy", "--timeout", "2m")
		c.replaceIn(file, "kubelet {", "kubelet {\n config = { registryPullQPS = 7 }\n")
		refused := c.run("apply", "-f", file, "--yes=false")
		t.Log(refused.stderr)
		c.says(refused, exit.Input, "emptyDir or ephemeral volumes: policy/policy-", "Deployment policy/policy will have an outage")

		c.want(exit.Changes, "plan", "-f", file, "--out", "saved.plan")
		c.kubectl("-n", "policy", "delete", "pod", "--all")
		c.kubectl("-n", "policy", "rollout", "status", "deployment", "policy", "--timeout", "2m")
		c.must("apply", "-f", file, "saved.plan", "--yes=false")
	})
}
