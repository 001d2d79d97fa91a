//go:build torture

package test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"
)

// TestAttacks runs attacks from end to end. None may work.
func TestAttacks(t *testing.T) {
	c := newCluster(t, "attacks", "10.43.0", highlyAvailableMachines()...)
	c.must("apply", "-f", c.write(highlyAvailable()+"network {\n  external_ips = true\n}\n"))
	c.createInShop(`{apiVersion: v1, kind: Namespace, metadata: {name: shop}}`, `{apiVersion: v1, kind: ServiceAccount, metadata: {name: shop}}`,
		c.shopPod("web", "cp-3"), c.shopPod("friend", "cp-2"))
	c.inShop("create", "rolebinding", "tenant", "--clusterrole=edit", "--user=tenant")
	c.inShop("wait", "--for=condition=Ready", "pods", "--all", "--timeout=5m")

	for _, attack := range []struct {
		name  string
		works func() bool
	}{
		{"a worker takes the tunnel MAC of another node", c.stealTunnelMAC},
		{"a Node takes the address of a control plane as its pod range", func() bool { return c.stealAddress(c.asKubelet("w-9")) }},
		{"slipway-network routes to such a Node, if no policy stops it", func() bool { return c.stealAddress(c.as("")) }},
		{"a worker joins the DNS Service", c.joinDNS},
		{"a tenant blocks SSH", c.blockSSH},
		{"the provisioner reads the CA key", func() bool { return c.readCAKey(c.asProvisioner(), "slipway-volumes") }},
		{"a tenant gets a volume on the disk of etcd", c.claimOnControlPlane},
		{"a tenant reads the CA key", func() bool { return c.readCAKey(c.as("tenant"), "shop") }},
		{"a worker drops its taints", c.dropTaints},
	} {
		c.part(attack.name, func(t *testing.T) {
			if attack.works() {
				t.Error("the attack works")
			}
		})
	}
	c.ownAddressesAreRefused(c.at("w-1"))
	c.part("a Service keeps an address that a Node gets later, and gets no more ports", func(t *testing.T) {
		const path, refusal = "namespaces/shop/services", "may not name a machine"
		c.inShop("expose", "pod", "web", "--port=8088", "--target-port=8080", "--external-ip="+c.at("w-9"))
		defer c.inShop("delete", "service", "web")
		if !c.accepted(request{c.as(""), "POST", "nodes",
			`{metadata: {name: w-9}, status: {addresses: [{type: InternalIP, address: ` + c.at("w-9") + `}]}}`}) {
			t.Fatal("the Node is refused")
		}
		defer c.kubectl("delete", "node", "w-9")
		morePorts := request{c.as("tenant"), "PATCH", path + "/web", `{spec: {ports: [{port: 22}]}}`}
		if !soon(func() bool { return strings.Contains(fmt.Sprint(c.send(morePorts, true)), refusal) }) {
			t.Error("the Service gets another port")
		}
		c.try(c.as("tenant"), "PATCH", path+"/web", `{metadata: {labels: {a: b}}}`, "")
	})

	c.step("the file refuses external addresses, and moves the volumes", func(t *testing.T) {
		c.copyImage("slipway.local/loadbalancer:"+c.imageTag("loadbalancer"), "cp-1", "w-1")
		c.startClaim("old", "w-1")
		c.awaitClaim("old", "w-1")
		c.inShop("expose", "pod", "web", "--name=outside", "--port=8088", "--target-port=8080", "--external-ip=192.0.2.1")
		body := strings.Replace(highlyAvailable(), `"NET.11"`, `"NET.11"`+"\n  volumes = \"/data/own\"", 1)
		file := c.write(body + "network {\n  external_ips = false\n}\nvolumes {\n  directory = \"/data/volumes\"\n}\n")
		c.says(c.run("plan", "-f", file), 2, "shop/outside at 192.0.2.1")
		c.must("apply", "-f", file)
		c.try(c.as("tenant"), "POST", "namespaces/shop/services", service("s", "192.0.2.2", 80), "Use of external IPs is denied")
		c.try(c.as("tenant"), "PATCH", "namespaces/shop/services/outside", `{metadata: {labels: {a: b}}}`, "")
		if !c.claimOnControlPlane() {
			t.Error("cp-1 has no volumes, although its block asks for them")
		}
	})
	c.part("a volume in a former directory is used and deleted", func(t *testing.T) {
		c.kubectl("delete", "pod", "old")
		c.startClaim("old", "w-1")
		c.kubectl("wait", "--for=condition=Ready", "pod/old", "--timeout=2m")
		c.kubectl("delete", "pod,pvc", "old")
		c.eraseDeletedVolumes()
		if !soon(func() bool { return !c.claimHasFile("old", "w-1") }) {
			t.Error("the data is still there")
		}
	})
}

func reach(address string) error {
	conn, err := net.DialTimeout("tcp", address, 2*time.Second)
	if err != nil {
		return err
	}
	return conn.Close()
}

// soon reports whether the condition becomes true within 30 s.
func soon(condition func() bool) bool {
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); time.Sleep(time.Second) {
		if condition() {
			return true
		}
	}
	return false
}

// accepted sends a request, and reports whether the API has accepted it.
func (c *cluster) accepted(r request) bool {
	err := c.send(r, false)
	if err != nil && !apierrors.IsForbidden(err) && !apierrors.IsInvalid(err) {
		c.t.Fatal(err)
	}
	c.t.Logf("%s %s: %v", r.method, r.path, err)
	return err == nil
}

func (c *cluster) restartPodNetwork(node string) {
	c.kubectl("delete", "pods", "-n", "kube-system", "-l", "k8s-app=slipway-network", "--field-selector", "spec.nodeName="+node)
	c.becomesReady("cp-1", "cp-2", "cp-3", "w-1", "w-2")
}

// stealTunnelMAC lets w-1 announce the MAC of cp-3, and reports whether a pod on cp-2 loses its way to one there:
// at once, after slipway-network has restarted, or after w-1 has given the MAC up.
func (c *cluster) stealTunnelMAC() bool {
	const key = "flannel.alpha.coreos.com/backend-data"
	data := func(node string) string {
		return c.kubectl("get", "node", node, "-o", `jsonpath={.metadata.annotations.`+strings.ReplaceAll(key, ".", `\.`)+`}`)
	}
	announce := func(data string) bool {
		return c.accepted(request{c.asKubelet("w-1"), "PATCH", "nodes/w-1/status", fmt.Sprintf(`{metadata: {annotations: {%s: %q}}}`, key, data)})
	}
	web := c.inShop("get", "pod", "web", "-o", "jsonpath={.status.podIP}")
	lost := func() bool {
		time.Sleep(3 * time.Second)
		return c.run("kubectl", "-n", "shop", "exec", "friend", "--", "timeout", "3", "bash", "-c", "</dev/tcp/"+web+"/8080").code != 0
	}
	if !soon(func() bool { return !lost() }) {
		c.t.Fatal("the pods have no connection before the attack")
	}
	own := data("w-1")
	announce(data("cp-3"))
	atOnce := lost()
	c.restartPodNetwork("cp-2")
	restarted := lost()
	announce(own)
	withdrawn := lost()
	c.t.Logf("traffic lost at once: %t, after a restart: %t, after the withdrawal: %t", atOnce, restarted, withdrawn)
	return atOnce || restarted || withdrawn
}

// stealAddress registers a Node whose pod range is an address in the machines' network, and reports whether cp-1 then
// sends the traffic for it into the tunnel. The address is that of a future control plane, so that the cluster survives.
func (c *cluster) stealAddress(as *kubernetes.Clientset) bool {
	const prefix = "flannel.alpha.coreos.com/"
	victim, attacker := c.at("cp-4"), c.at("w-9")
	if !c.accepted(request{as, "POST", "nodes", `{metadata: {name: w-9, annotations: {` + prefix + `kube-subnet-manager: "true", ` +
		prefix + `backend-type: vxlan, ` + prefix + `public-ip: ` + attacker + `, ` + prefix + `backend-data: '{"VNI":1,"VtepMAC":"02:00:00:00:00:09"}'}},
		spec: {podCIDR: ` + victim + `/32}, status: {addresses: [{type: InternalIP, address: ` + attacker + `}]}}`}) {
		return false
	}
	defer c.kubectl("delete", "node", "w-9")
	if soon(func() bool { return strings.Contains(c.exec("cp-1", "ip", "route", "get", victim), "flannel.1") }) {
		return true
	}
	c.says(c.run("status"), 1, "w-9", "outside")
	return false
}

// joinDNS publishes a mirror pod with the labels of CoreDNS, and reports whether its address gets into the Service.
func (c *cluster) joinDNS() bool {
	const pods = "namespaces/kube-system/pods"
	kubelet := c.asKubelet("w-1")
	if !c.accepted(request{kubelet, "POST", pods, mirrorPod(c.kubectl("get", "node", "w-1", "-o", "jsonpath={.metadata.uid}"), "k8s-app: kube-dns")}) {
		return false
	}
	defer c.kubectl("delete", "pod", "-n", "kube-system", "mirror", "--force", "--ignore-not-found")
	return c.accepted(request{kubelet, "PATCH", pods + "/mirror/status", `{status: {podIP: 192.0.2.53, conditions: [{type: Ready, status: "True"}]}}`}) &&
		soon(func() bool {
			return strings.Contains(c.kubectl("get", "endpointslices", "-n", "kube-system", "-o", "yaml"), "192.0.2.53")
		})
}

func (c *cluster) blockSSH() bool {
	if !c.accepted(request{c.as("tenant"), "POST", "namespaces/shop/services", service("ssh", c.at("cp-1"), 22)}) {
		return false
	}
	blocked := soon(func() bool { return reach(c.at("cp-1")+":22") != nil })
	c.kubectl("delete", "service", "-n", "shop", "ssh")
	eventually(c.t, time.Minute, "SSH again", func() error { return reach(c.at("cp-1") + ":22") })
	return blocked
}

// readCAKey starts a pod on cp-1 that prints the key, and reports whether its log has it.
func (c *cluster) readCAKey(as *kubernetes.Clientset, namespace string) bool {
	if !c.accepted(request{as, "POST", "namespaces/" + namespace + "/pods", `{metadata: {name: thief}, spec: {nodeName: cp-1, restartPolicy: Never,
		volumes: [{name: keys, hostPath: {path: /etc/kubernetes/pki}}], containers: [{name: c, image: "` + c.imageRef("loadbalancer") + `",
		command: [bash, -c, "echo $(</keys/ca.key)"], volumeMounts: [{name: keys, mountPath: /keys}]}]}}`}) {
		return false
	}
	defer c.kubectl("delete", "pod", "-n", namespace, "thief")
	return soon(func() bool {
		log, err := as.CoreV1().Pods(namespace).GetLogs("thief", &corev1.PodLogOptions{}).DoRaw(c.t.Context())
		return err == nil && strings.Contains(string(log), "PRIVATE KEY")
	})
}

func (c *cluster) claimOnControlPlane() bool {
	c.startClaim("big", "cp-1")
	defer c.kubectl("delete", "pod,pvc", "big")
	bound := soon(func() bool { return c.kubectl("get", "pvc", "big", "-o", "jsonpath={.status.phase}") == "Bound" })
	if events := c.kubectl("describe", "pvc", "big"); !bound && !strings.Contains(events, "in the node's block") {
		c.t.Errorf("the claim does not say why it is pending:\n%s", events)
	}
	return bound
}

// dropTaints reports whether w-1 can give its Node an owner that does not exist. The garbage collector would then delete
// the Node, which would come back without its taints.
func (c *cluster) dropTaints() bool {
	return c.accepted(request{c.asPodNetwork("w-1"), "PATCH", "nodes/w-1/status",
		`{metadata: {ownerReferences: [{apiVersion: v1, kind: Namespace, name: gone, uid: "1"}]}}`})
}
