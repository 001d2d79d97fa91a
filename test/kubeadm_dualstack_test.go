//go:build torture

package test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestKubeadmDualStack takes over a cluster whose primary family is IPv6, behind an external load balancer.
func TestKubeadmDualStack(t *testing.T) {
	machines, payload := []string{"cp-1", "w-1"}, kubeadmPayload(t)
	c := newCluster(t, "kubeadm", "10.88.0", "cp-1=11", "w-1=21")
	c.installKubeadm(payload, machines)
	config := newKubeadmConfig(kubernetesVersion(), c.balanceAt(c.address6("1"), net.JoinHostPort(c.address6("11"), "6443")))
	edits := []string{
		"Endpoint: " + config.endpoint, fmt.Sprintf("Endpoint: %q", config.endpoint),
		"Address: " + c.at("cp-1"), fmt.Sprintf("Address: %q", c.address6("11")),
		"10.244.0.0/16", `"fd00:1::/56,10.244.0.0/16"`, "10.96.0.0/16", `"fd00:2::/112,10.96.0.0/16"`,
	}
	for _, m := range machines {
		c.exec(m, "sysctl", "net.ipv6.conf.all.forwarding=1")
		c.exec(m, "ip", "route", "add", "fd00:2::/112", "dev", "eth0")
		edits = append(edits, "value: "+c.at(m), fmt.Sprintf(`value: "%s,%s"`, c.address6(lastOctet(m)), c.at(m)))
	}
	dualStack := strings.NewReplacer(edits...).Replace
	if err := config.learn(c.kubeadm("cp-1", "init", dualStack(config.init(c)))); err != nil {
		t.Fatal(err)
	}
	c.kubeadm("w-1", "join", dualStack(config.join(c, "w-1")))
	c.routePods("cp-1", "w-1")
	c.routePods("w-1", "cp-1")
	c.useCluster()
	c.kubectl("patch", "service", "web", "--patch", `{"spec": {"ipFamilyPolicy": "RequireDualStack"}}`)
	c.kubectl("-n", "kube-system", "wait", "--for=condition=Ready", "pod", "--all", "--timeout=120s")

	file := filepath.Join(c.dir, "cluster.hcl")
	if err := os.WriteFile(filepath.Join(c.dir, "admin.conf"), []byte(c.exec("cp-1", "cat", "/etc/kubernetes/admin.conf")), 0o600); err != nil {
		t.Fatal(err)
	}
	c.must("export", "--kubeconfig", "admin.conf", "--out", file, "--private-key", c.dir+"/lab/id_ed25519", "--known-hosts", c.dir+"/lab/known_hosts")
	c.convertEtcd(file)
	workload := life{c: c}
	before := workload.livingPods()
	c.killedAt(`etcd\.yaml`, "apply", "-f", file, "--take-over")
	c.comesUp(file, machines)
	if now := workload.livingPods(); now != before {
		t.Errorf("the workload's pods did not live on:\n%s\n%s", before, now)
	}
	for _, address := range []string{c.at("cp-1"), c.address6("11")} {
		if err := ask("http://" + net.JoinHostPort(address, "30080")); err != nil {
			t.Errorf("the Service at %s: %v", address, err)
		}
	}
}

// routePods gives machine a bridge for its pods, and gives peer the routes to them.
func (c *cluster) routePods(machine, peer string) {
	c.kubectl("wait", "node", machine, "--for=jsonpath={.spec.podCIDR}", "--timeout=60s")
	ranges := strings.Fields(c.kubectl("get", "node", machine, "-o", "jsonpath={.spec.podCIDRs[*]}"))
	c.exec(peer, "ip", "route", "add", ranges[0], "via", c.address6(lastOctet(machine)))
	c.exec(peer, "ip", "route", "add", ranges[1], "via", c.at(machine))
	conflist := fmt.Sprintf(`{"name": "routed", "cniVersion": "1.0.0", "plugins": [{"type": "bridge", "bridge": "pods0", "isDefaultGateway": true,
  "ipam": {"type": "host-local", "ranges": [[{"subnet": %q}], [{"subnet": %q}]]}}]}`, ranges[0], ranges[1])
	if err := c.place(machine, "etc/cni/net.d/10-routed.conflist", conflist); err != nil {
		c.t.Fatal(err)
	}
}
