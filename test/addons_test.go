//go:build torture

package test

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// addonNodes run pods. Each has an instance of the database. The cluster also has cp-1.
var addonNodes = []string{"cp-2", "cp-3", "w-1"}

// addonCluster has CloudNativePG, Multus, NVIDIA's toolkit and cert-manager.
type addonCluster struct {
	*cluster
	files    addonFiles
	file     string
	database *databaseClient
}

// TestAddons takes a cluster with real add-ons through each operation, while a client commits rows to its database.
func TestAddons(t *testing.T) {
	t.Setenv("KUBERNETES", previousVersion)
	c := &addonCluster{files: buildAddons(t)}
	c.cluster = newCluster(t, "addons", "10.63.4", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21")
	c.declare()

	c.step("one apply installs them", func(*testing.T) {
		c.must("apply", "-f", c.file)
		c.installNVIDIA()
		c.databaseIsReady()
		c.database = c.startDatabaseClient(t.Context())
		c.allWork()
	})
	c.part("an unchanged apply", func(t *testing.T) {
		containers := func() string {
			return c.kubectl("get", "pods", "-l", "cnpg.io/podRole=instance", "-o", "jsonpath={.items[*].status.containerStatuses[*].containerID}")
		}
		before := containers()
		c.must("apply", "-f", c.file)
		if after := containers(); after != before {
			t.Errorf("the database's containers were %s, and are %s", before, after)
		}
		c.allWork()
	})
	c.part("the token that Multus has copied lasts", func(t *testing.T) {
		token := regexp.MustCompile(`token: "?[\w-]+\.([\w-]+)`).FindStringSubmatch(c.exec("w-1", "cat", "/etc/cni/net.d/multus.d/multus.kubeconfig"))
		text, err := base64.RawURLEncoding.DecodeString(token[1])
		var claims struct{ Exp int64 }
		noError(t, errors.Join(err, json.Unmarshal(text, &claims)))
		if end := time.Unix(claims.Exp, 0); time.Until(end) < 360*24*time.Hour {
			t.Errorf("it ends at %s", end)
		}
	})
	c.part("the pod network changes behind Multus", func(*testing.T) {
		c.replaceIn(c.file, "load_balancer", "network { policies = false }\nload_balancer")
		c.must("apply", "-f", c.file)
		c.allWork()
	})
	c.part("an upgrade", func(t *testing.T) {
		noError(t, os.Setenv("KUBERNETES", defaultVersion))
		c.declare() // with policies again
		c.must("apply", "-f", c.file)
		c.allWork()
	})
	c.part("maintenance", func(*testing.T) {
		c.must("maintain", "--reboot", "always", "--yes", "-f", c.file)
		c.allWork()
	})
	c.part("a rotation of keys", func(*testing.T) {
		c.must("certs", "rotate", "--yes", "-f", c.file)
		c.says(c.run("certs", "rotate", "--finish", "--yes", "-f", c.file), 1, "multus.kubeconfig")
		c.kubectl("-n", "kube-system", "rollout", "restart", "daemonset", "kube-multus-ds")
		c.must("certs", "rotate", "--finish", "--wait", "--yes", "-f", c.file)
		c.allWork()
	})
	c.part("a restore", func(*testing.T) {
		archive, identity := c.archive(c.file)
		c.kubectl("delete", "issuer", "own")
		c.must("backup", "restore", "-f", c.file, archive, "--identity", identity, "--yes")
		c.allWork()
	})
	c.part("a finalizer does not keep a deleted Node", func(*testing.T) {
		c.kubectl("patch", "node", "w-1", "--type=merge", "-p", `{"metadata": {"finalizers": ["example.com/stay"]}}`)
		c.kubectl("delete", "node", "w-1", "--timeout=2m")
	})
}

// declare writes the cluster file for the current version of Kubernetes, with a bundle that has the add-ons' images.
func (c *addonCluster) declare() {
	bundle := filepath.Join(c.dir, kubernetesVersion()+".bundle")
	noError(c.t, copyFile(c.bundle(), bundle))
	c.must("bundle", "add-image", bundle, c.files.path("programs.tar"), c.files.path("postgres.tar"))

	repository, tag, _ := strings.Cut(programsImage, ":")
	part := func(name string) string {
		return fmt.Sprintf("image = { repository = %q, tag = %q }, extraArgs = [%q], securityContext = { runAsUser = 1000 }", repository, tag, name)
	}
	chart := fmt.Sprintf(`chart "cert-manager" {
  source    = %q
  namespace = "cert-manager"
  values    = { crds = { enabled = true }, startupapicheck = { enabled = false }, livenessProbe = { enabled = false },
    %s, webhook = { %s }, cainjector = { %s } }
}
`, moduleDir(c.t, "addons", "github.com/cert-manager/cert-manager")+"/deploy/charts/cert-manager", part("controller"), part("webhook"), part("cainjector"))

	c.file = c.write(chart + "load_balancer \"vip\" {}\n" + nodeBlock("cp-1", "control-plane", "11") +
		nodeBlock("cp-2", "control-plane", "12", "taints = []") + nodeBlock("cp-3", "control-plane", "13", "taints = []") + nodeBlock("w-1", "worker", "21"))
	c.replaceIn(c.file, c.bundle(), bundle)
	c.replaceIn(c.file, "{\n", fmt.Sprintf("{\nmanifests = [%q, %q, %q]\n",
		c.files.path("multus.yaml"), c.files.path("cnpg.yaml"), filepath.Join(c.root, "test", "addons", "workloads.yaml")))
}

// installNVIDIA follows NVIDIA's instructions. Its runtime starts pods that ask for no GPU with runc.
func (c *addonCluster) installNVIDIA() {
	for _, m := range addonNodes {
		for _, program := range []string{"nvidia-ctk", "nvidia-container-runtime"} {
			path := c.inside(m, "opt/"+program)
			noError(c.t, copyFile(c.files.path("nvidia/"+program), path))
			c.exec(m, "install", "/opt/"+program, "/usr/bin/")
		}
		c.exec(m, "nvidia-ctk", "runtime", "configure", "--runtime=containerd")
		c.exec(m, "systemctl", "restart", "containerd")
	}
}

// allWork wants each add-on to do its job, and an empty plan.
func (c *addonCluster) allWork() {
	c.databaseWorks()
	c.certificatesAreIssued()
	c.newPodsMeet()
	c.want(0, "plan", "-f", c.file)
	c.becomesHealthy(c.file)
}

// certificatesAreIssued wants cert-manager to issue a new certificate, and its webhook to refuse one without a name.
func (c *addonCluster) certificatesAreIssued() {
	c.succeedsSoon(3*time.Minute, "a certificate", `
request() { echo "{apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: $1}, spec: {secretName: $1, issuerRef: {name: own}, dnsNames: [$2]}}" | kubectl apply -f -; }
request nameless 2>&1 | grep 'denied the request'
request shop shop.example.com
kubectl wait --for=condition=Ready certificate/shop
kubectl delete certificate/shop secret/shop`)
}

// newPodsMeet starts a pod on each node with NVIDIA's runtime. They must reach each other over Multus's second network.
func (c *addonCluster) newPodsMeet() {
	var pods, requests string
	for i, node := range addonNodes {
		pods += fmt.Sprintf(`---
apiVersion: v1
kind: Pod
metadata:
  name: on-%[1]s
  labels: {app: probe}
  annotations: {k8s.v1.cni.cncf.io/networks: '[{"name": "second", "ips": ["%[4]s.20%[2]d/24"], "mac": "02:00:00:00:02:0%[2]d"}]'}
spec:
  nodeName: %[1]s
  runtimeClassName: nvidia
  terminationGracePeriodSeconds: 1
  containers: [{name: web, image: %[3]q, command: [busybox, httpd, -f, -h, /etc]}]
`, node, i+1, postgresImage, c.net)
		next := (i + 1) % len(addonNodes)
		requests += fmt.Sprintf("kubectl exec on-%s -- busybox timeout 5 busybox wget -qO- http://%s.20%d/hostname | grep on-%s\n",
			node, c.net, next+1, addonNodes[next])
	}
	c.apply(pods)
	c.succeedsSoon(3*time.Minute, "pods that meet on the second network", "kubectl events --types=Warning | tail\n"+requests)
	c.kubectl("delete", "pods", "-l", "app=probe")
}
