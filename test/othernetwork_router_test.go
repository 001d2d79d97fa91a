//go:build torture

package test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func kubeRouterImage(t *testing.T) string {
	return buildImage(t, "kuberouter", "example.com/kube-router:test")
}

// routerManifest is the path of a manifest in the folder kuberouter. That of kube-router itself is made from its module.
func (c *cluster) routerManifest(name string) string {
	c.t.Helper()
	if name != "kube-router" {
		return filepath.Join(c.root, "test", "kuberouter", name+".yaml")
	}
	path := filepath.Join(c.dir, "kube-router.yaml")
	if err := os.WriteFile(path, kubeRouterManifest(c.t), 0o644); err != nil {
		c.t.Fatal(err)
	}
	return path
}

// installRouter installs kube-router, a proxy for Services and the echo pods, without Slipway. kubelet is where the machines have that program.
func (c *cluster) installRouter(image, kubelet string, machines ...string) {
	c.t.Helper()
	for _, m := range machines {
		if err := copyFile(image, c.inside(m, "opt/router.tar")); err != nil {
			c.t.Fatal(err)
		}
		c.exec(m, "ctr", "-n", "k8s.io", "images", "import", "/opt/router.tar")
	}
	for _, name := range []string{"kube-router", "service-proxy", "echo"} {
		text, err := os.ReadFile(c.routerManifest(name))
		if err != nil {
			c.t.Fatal(err)
		}
		c.apply(strings.NewReplacer("API_HOST", c.at("cp-1"), "KUBE_PROGRAM", kubelet).Replace(string(text)))
	}
}

// routed wants the echo pods of two nodes to reach each other by address, and their Service by name, over kube-router's bridge.
func (c *cluster) routed() {
	c.t.Helper()
	c.succeedsSoon(4*time.Minute, "pods that reach each other", `
set -x -- $(kubectl get pods -l app=echo -o 'jsonpath={range .items[*]}{.metadata.name} {.status.podIP} {end}')
test $# = 4
ask() { kubectl exec $1 -- busybox timeout 5 busybox wget -qO- http://$2/hostname | grep $3; }
ask $1 $4 $3; ask $3 $2 $1; ask $1 echo echo-; ask $3 echo echo-
ip link show master kube-bridge | grep veth`)
}

// succeedsSoon waits until a script succeeds, as the administrator on cp-1.
func (c *cluster) succeedsSoon(within time.Duration, what, script string) {
	c.t.Helper()
	eventually(c.t, within, what, func() error {
		_, err := c.script("cp-1", "export "+strings.Join(adminEnvironment, " ")+"\n"+script)
		if err != nil {
			time.Sleep(3 * time.Second) // the cluster needs the processor
		}
		return err
	})
}

// without wants no DaemonSet and no image of these parts.
func (c *cluster) without(parts ...string) {
	c.t.Helper()
	there := c.kubectl("get", "daemonsets", "-A", "-o", "name")
	for _, m := range []string{"cp-1", "w-1"} {
		there += fmt.Sprintf("%s:\n%s", m, c.exec(m, "ctr", "-n", "k8s.io", "images", "ls", "-q"))
	}
	for _, part := range parts {
		if strings.Contains(there, part) {
			c.t.Errorf("%s is there:\n%s", part, there)
		}
	}
}

// ownPlugin makes a CNI plugin differ from the bundle's, as networks do that bring their own.
func (c *cluster) ownPlugin(machine string) {
	c.t.Helper()
	c.exec(machine, "sh", "-ec", "cd /opt/cni/bin; cp portmap new; echo theirs >>new; mv new portmap")
}
