//go:build lab || torture || vm

package test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/internal/bundle"
)

// shopPolicies let friend and prisoner reach web, and let prisoner reach nothing.
const shopPolicies = `
{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {pod-security.kubernetes.io/enforce: privileged}}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: shop}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: http}]}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web}
spec:
  podSelector: {matchLabels: {app: web}}
  ingress:
  - from: [{podSelector: {matchExpressions: [{key: app, operator: In, values: [friend, prisoner]}]}}]
    ports: [{port: http}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: prisoner}
spec: {podSelector: {matchLabels: {app: prisoner}}, policyTypes: [Egress]}
`

// policiesAreEnforced starts the pod web on one node and its clients on another, or on the same. Both need the image of the load balancer.
func (c *cluster) policiesAreEnforced(server, clients string) {
	c.createInShop(shopPolicies, c.shopPod("web", server), c.shopPod("friend", clients), c.shopPod("stranger", clients), c.shopPod("prisoner", clients))
	c.inShop("wait", "--for=condition=Ready", "pods", "--all", "--timeout=10m") // the kubelet's probes pass every policy
	c.reachesWeb("friend", true)
	c.reachesWeb("web", true)
	c.reachesWeb("stranger", false)
	c.reachesWeb("prisoner", false)
	c.inShop("label", "--overwrite", "pod", "stranger", "app=friend")
	c.reachesWeb("stranger", true)
	c.inShop("label", "--overwrite", "pod", "stranger", "app=stranger")
	c.reachesWeb("stranger", false)
}

// reachesWeb waits until a pod reaches web both by its address and by its Service, or by neither.
func (c *cluster) reachesWeb(pod string, reaches bool) {
	c.t.Helper()
	addresses := strings.Fields(c.inShop("get", "pod/web", "service/web", "-o", "jsonpath={.items[0].status.podIP} {.items[1].spec.clusterIP}"))
	script := fmt.Sprintf(`for a in %s/8080 %s/80; do (timeout 2 bash -c "</dev/tcp/$a"; echo $?) & done; wait`, addresses[0], addresses[1])
	want := map[bool]string{true: "0\n0\n", false: "124\n124\n"}[reaches] // 124 is the timeout
	eventually(c.t, 2*time.Minute, fmt.Sprintf("%s reaches web: %t", pod, reaches), func() error {
		if r := c.run("kubectl", "-n", "shop", "exec", pod, "--", "bash", "-c", script); r.stdout != want {
			return fmt.Errorf("exit codes %q\n%s", r.stdout, r.stderr)
		}
		return nil
	})
}

func (c *cluster) inShop(args ...string) string {
	c.t.Helper()
	return c.must(append([]string{"kubectl", "-n", "shop"}, args...)...)
}

func (c *cluster) createInShop(objects ...string) {
	c.t.Helper()
	path := filepath.Join(c.dir, "shop.yaml")
	if err := os.WriteFile(path, []byte("---\n"+strings.Join(objects, "\n---\n")), 0o600); err != nil {
		c.t.Fatal(err)
	}
	c.inShop("create", "--validate=false", "--filename", path)
}

func (c *cluster) shopPod(name, node string) string {
	opened, err := bundle.Open(c.bundle())
	if err != nil {
		c.t.Fatal(err)
	}
	defer opened.Close()
	return fmt.Sprintf(`apiVersion: v1
kind: Pod
metadata: {name: %s, labels: {app: %[1]s}}
spec:
  nodeName: %s
  serviceAccountName: shop
  terminationGracePeriodSeconds: 0
  containers:
  - name: main
    image: %s
    command: [bash, -c, %q]
    ports: [{name: http, containerPort: 8080}]
    readinessProbe: {tcpSocket: {port: http}, periodSeconds: 2, timeoutSeconds: 10}
`, name, node, desired.Payload(opened.Manifest()).Images["loadbalancer"].Ref, answering(name))
}

// answering are commands that answer every request on port 8080 with a word.
func answering(word string) string {
	return `printf 'defaults\n  mode http\n  timeout client 5s\n  timeout server 5s\n  timeout connect 1s\nfrontend f\n  bind :::8080 v4v6\n` +
		`  http-request return status 200 content-type text/plain string %s\n' ` + word + ` >/tmp/c && exec haproxy -db -f /tmp/c`
}
