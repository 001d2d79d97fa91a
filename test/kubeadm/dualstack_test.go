//go:build torture

package kubeadm

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/test/harness"
)

// TestKubeadmDualStack takes over a cluster whose primary family is IPv6, behind an external load balancer.
func TestKubeadmDualStack(t *testing.T) {
	machines, payload := []string{"cp-1", "w-1"}, kubeadmPayload(t)
	c := harness.NewCluster(t, "kubeadm", "10.88.0", "cp-1=11", "w-1=21")
	installKubeadm(c, payload, machines)
	config := harness.NewKubeadmConfig(harness.KubernetesVersion(), balanceAt(c, c.Address6("1"), net.JoinHostPort(c.Address6("11"), "6443")))
	edits := []string{
		"Endpoint: " + config.Endpoint, fmt.Sprintf("Endpoint: %q", config.Endpoint),
		"Address: " + c.At("cp-1"), fmt.Sprintf("Address: %q", c.Address6("11")),
		"10.244.0.0/16", `"fd00:1::/56,10.244.0.0/16"`, "10.96.0.0/16", `"fd00:2::/112,10.96.0.0/16"`,
	}
	for _, m := range machines {
		c.Exec(m, "sysctl", "net.ipv6.conf.all.forwarding=1")
		c.Exec(m, "ip", "route", "add", "fd00:2::/112", "dev", "eth0")
		edits = append(edits, "value: "+c.At(m), fmt.Sprintf(`value: "%s,%s"`, c.Address6(harness.LastOctet(m)), c.At(m)))
	}
	dualStack := strings.NewReplacer(edits...).Replace
	if err := config.Learn(kubeadm(c, "cp-1", "init", dualStack(config.Init(c)))); err != nil {
		t.Fatal(err)
	}
	kubeadm(c, "w-1", "join", dualStack(config.Join(c, "w-1")))
	routePods(c, "cp-1", "w-1")
	routePods(c, "w-1", "cp-1")
	useCluster(c)
	c.Kubectl("patch", "service", "web", "--patch", `{"spec": {"ipFamilyPolicy": "RequireDualStack"}}`)
	c.Kubectl("-n", "kube-system", "wait", "--for=condition=Ready", "pod", "--all", "--timeout=120s")

	file := filepath.Join(c.Dir, "cluster.hcl")
	if err := os.WriteFile(filepath.Join(c.Dir, "admin.conf"), []byte(c.Exec("cp-1", "cat", "/etc/kubernetes/admin.conf")), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Must("export", "--kubeconfig", "admin.conf", "--out", file, "--private-key", c.Dir+"/lab/id_ed25519", "--known-hosts", c.Dir+"/lab/known_hosts")
	workload := life{c: c}
	before := workload.livingPods()
	c.KilledAt(`etcd\.yaml`, "apply", "-f", file, "--take-over")
	c.ComesUp(file, machines)
	if now := workload.livingPods(); now != before {
		t.Errorf("the workload's pods did not live on:\n%s\n%s", before, now)
	}
	for _, address := range []string{c.At("cp-1"), c.Address6("11")} {
		if err := ask("http://" + net.JoinHostPort(address, "30080")); err != nil {
			t.Errorf("the Service at %s: %v", address, err)
		}
	}
}

// routePods gives machine a bridge for its pods, and gives peer the routes to them.
func routePods(c *harness.Cluster, machine, peer string) {
	c.Kubectl("wait", "node", machine, "--for=jsonpath={.spec.podCIDR}", "--timeout=60s")
	ranges := strings.Fields(c.Kubectl("get", "node", machine, "-o", "jsonpath={.spec.podCIDRs[*]}"))
	c.Exec(peer, "ip", "route", "add", ranges[0], "via", c.Address6(harness.LastOctet(machine)))
	c.Exec(peer, "ip", "route", "add", ranges[1], "via", c.At(machine))
	conflist := fmt.Sprintf(`{"name": "routed", "cniVersion": "1.0.0", "plugins": [{"type": "bridge", "bridge": "pods0", "isDefaultGateway": true,
  "ipam": {"type": "host-local", "ranges": [[{"subnet": %q}], [{"subnet": %q}]]}}]}`, ranges[0], ranges[1])
	if err := c.Place(machine, "etc/cni/net.d/10-routed.conflist", conflist); err != nil {
		c.T.Fatal(err)
	}
}
