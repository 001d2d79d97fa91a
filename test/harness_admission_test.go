//go:build lab || torture

package test

import (
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"
)

// request is one call to the API. Its body is YAML, and a merge patch for PATCH.
type request struct {
	as                 *kubernetes.Clientset
	method, path, body string
}

func (c *cluster) send(r request, dryRun bool) error {
	c.t.Helper()
	body, err := yaml.YAMLToJSON([]byte(strings.ReplaceAll(r.body, "\t", " ")))
	if err != nil {
		c.t.Fatalf("%s: %v", r.body, err)
	}
	call := r.as.CoreV1().RESTClient().Verb(r.method).AbsPath("/api/v1", r.path).SetHeader("Content-Type", "application/json")
	switch r.method {
	case "PATCH":
		call.SetHeader("Content-Type", string(types.MergePatchType))
		fallthrough
	case "POST":
		call.Body(body)
	}
	if dryRun {
		call.Param("dryRun", "All")
	}
	return call.Do(c.t.Context()).Error()
}

// as returns a client with the rights of that user and those groups, or the administrator's for "".
func (c *cluster) as(user string, groups ...string) *kubernetes.Clientset {
	config := c.config()
	config.Timeout, config.Impersonate = time.Minute, rest.ImpersonationConfig{UserName: user, Groups: groups}
	return kubernetes.NewForConfigOrDie(config)
}

// asPodOn returns a client of a service account, as with the token of a pod on that node.
func (c *cluster) asPodOn(node, user string) *kubernetes.Clientset {
	config := c.config()
	config.Timeout = time.Minute
	config.Impersonate = rest.ImpersonationConfig{UserName: user, Extra: map[string][]string{"authentication.kubernetes.io/node-name": {node}}}
	return kubernetes.NewForConfigOrDie(config)
}

func (c *cluster) asKubelet(node string) *kubernetes.Clientset {
	return c.as("system:node:"+node, "system:nodes")
}

// asPodNetwork returns a client with a token of the slipway-network pod on that node.
func (c *cluster) asPodNetwork(node string) *kubernetes.Clientset {
	pod := c.kubectl("get", "pods", "-n", "kube-system", "-l", "k8s-app=slipway-network", "--field-selector", "spec.nodeName="+node, "-o", "jsonpath={.items[0].metadata.name}")
	config := rest.AnonymousClientConfig(c.config())
	config.Timeout = time.Minute
	config.BearerToken = strings.TrimSpace(c.kubectl("create", "token", "slipway-network", "-n", "kube-system", "--bound-object-kind", "Pod", "--bound-object-name", pod))
	return kubernetes.NewForConfigOrDie(config)
}

func (c *cluster) asProvisioner() *kubernetes.Clientset {
	return c.as("system:serviceaccount:slipway-volumes:local-path-provisioner")
}

// try sends a dry run. It fails the test unless the API refuses it with that text, or accepts it if the text is "".
func (c *cluster) try(as *kubernetes.Clientset, method, path, body, refusal string) {
	c.t.Helper()
	err := c.send(request{as, method, path, body}, true)
	if (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
		c.t.Errorf("%s %s %s: %v, want refusal %q", method, path, body, err, refusal)
	}
}

// admissionRefusesAttacks needs slipway-network, the control plane cp-1 with its taint, and the worker w-1.
func (c *cluster) admissionRefusesAttacks() {
	c.nodesAreConfined()
	c.podNetworkIsConfined()
	c.provisionerIsConfined()
}

// nodesAreConfined tries what root on w-1 could do with any pod network: with the kubelet's identity, and with the token of
// a pod that may change all Nodes, as those of pod networks do.
func (c *cluster) nodesAreConfined() {
	c.kubectl("create", "clusterrole", "agent", "--verb=create,patch", "--resource=nodes,nodes/status")
	c.kubectl("create", "clusterrolebinding", "agent", "--clusterrole=agent", "--serviceaccount=default:agent")
	c.kubectl("create", "clusterrole", "leave", "--verb=delete", "--resource=nodes")
	c.kubectl("create", "clusterrolebinding", "leave", "--clusterrole=leave", "--group=system:nodes") // as slipway token create does
	defer c.kubectl("delete", "clusterrolebinding,clusterrole", "agent", "leave")
	kubelet, newKubelet, agent := c.asKubelet("w-1"), c.asKubelet("w-9"), c.as("system:serviceaccount:default:agent")
	const owner = `ownerReferences: [{apiVersion: v1, kind: Namespace, name: gone, uid: "1"}]`
	for _, as := range []*kubernetes.Clientset{newKubelet, agent} {
		c.try(as, "POST", "nodes", `{metadata: {name: w-9, labels: {kubernetes.io/hostname: w-9}}}`, "")
		c.try(as, "POST", "nodes", `{metadata: {name: w-9, labels: {kubernetes.io/hostname: w-1}}}`, "hostname label")
		c.try(as, "POST", "nodes", `{metadata: {name: w-9}, spec: {podCIDR: `+c.at("cp-1")+`/32}}`, "pod range")
		c.try(as, "POST", "nodes", `{metadata: {name: w-9}, spec: {podCIDRs: [10.244.200.0/24]}}`, "pod range")
		c.try(as, "POST", "nodes", `{metadata: {name: w-9, `+owner+`}}`, "ownerReferences")
		c.try(as, "POST", "nodes", `{metadata: {name: w-9, finalizers: [example.com/stay]}}`, "finalizer")
	}
	for _, path := range []string{"nodes/w-1", "nodes/w-1/status"} {
		for _, as := range []*kubernetes.Clientset{kubelet, agent} {
			c.try(as, "PATCH", path, `{metadata: {annotations: {a: b}, labels: {a: b}}}`, "")
			c.try(as, "PATCH", path, `{metadata: {`+owner+`}}`, "ownerReferences")
			c.try(as, "PATCH", path, `{metadata: {finalizers: [example.com/stay]}}`, "finalizer")
			c.try(as, "PATCH", path, `{metadata: {labels: {node-role.kubernetes.io/control-plane: ""}}}`, "labels")
			c.try(as, "PATCH", path, `{metadata: {labels: {team.node-restriction.kubernetes.io/pci: "true"}}}`, "labels")
			c.try(as, "PATCH", path, `{metadata: {labels: {kubernetes.io/hostname: cp-1}}}`, "hostname label")
			c.try(as, "PATCH", path, `{metadata: {annotations: {slipway.dev/owned: '{"taints":["suspect:NoSchedule"]}'}}}`, "only Slipway")
		}
	}
	onWorker := c.asPodOn("w-1", "system:serviceaccount:default:agent")
	c.try(onWorker, "PATCH", "nodes/w-1", `{metadata: {finalizers: [example.com/stay]}}`, "")
	c.try(onWorker, "PATCH", "nodes/cp-1", `{metadata: {finalizers: [example.com/stay]}}`, "finalizer")
	c.try(onWorker, "PATCH", "nodes/w-1", `{metadata: {`+owner+`}}`, "ownerReferences")
	c.try(agent, "PATCH", "nodes/cp-1/status", `{metadata: {labels: {node-role.kubernetes.io/control-plane: null}}}`, "labels")

	c.try(kubelet, "DELETE", "nodes/w-1", "", "")
	c.kubectl("taint", "node", "w-1", "suspect:NoSchedule")
	c.try(kubelet, "DELETE", "nodes/w-1", "", "Node with taints")
	c.kubectl("taint", "node", "w-1", "suspect-")
	c.kubectl("label", "node", "w-1", "node-restriction.kubernetes.io/suspect=true")
	c.try(kubelet, "DELETE", "nodes/w-1", "", "node-restriction labels")
	c.kubectl("label", "node", "w-1", "node-restriction.kubernetes.io/suspect-")

	uid := c.kubectl("get", "node", "w-1", "-o", "jsonpath={.metadata.uid}")
	c.try(kubelet, "POST", "namespaces/kube-system/pods", mirrorPod(uid, "component: own, tier: control-plane"), "")
	c.try(kubelet, "POST", "namespaces/kube-system/pods", mirrorPod(uid, "k8s-app: kube-dns"), "traffic of a Service")
	c.try(kubelet, "POST", "namespaces/default/pods", mirrorPod(uid, ""), "")
	c.try(kubelet, "POST", "namespaces/default/pods", mirrorPod(uid, "tier: database"), "traffic of a Service")
	c.kubectl("label", "namespace", "kube-public", "slipway.dev/static-pods=allowed")
	c.try(kubelet, "POST", "namespaces/kube-public/pods", mirrorPod(uid, "tier: database"), "")
	c.kubectl("label", "namespace", "kube-public", "slipway.dev/static-pods-")
}

// mirrorPod returns the pod "mirror" as the kubelet of w-1 would publish it. uid is that of its Node.
func mirrorPod(uid, labels string) string {
	return `{metadata: {name: mirror, labels: {` + labels + `}, annotations: {kubernetes.io/config.mirror: x},
		ownerReferences: [{apiVersion: v1, kind: Node, name: w-1, uid: "` + uid + `", controller: true}]},
		spec: {nodeName: w-1, containers: [{name: c, image: none}]}}`
}

// podNetworkIsConfined tries what root on w-1 could do with the token of its slipway-network pod.
func (c *cluster) podNetworkIsConfined() {
	network := c.asPodNetwork("w-1")
	c.try(network, "PATCH", "nodes/w-1/status", `{metadata: {annotations: {a: b}}}`, "")
	c.try(network, "PATCH", "nodes/cp-1/status", `{metadata: {annotations: {a: b}}}`, "only its own node")
	c.try(network, "PATCH", "nodes/w-1/status", `{metadata: {labels: {a: b}}}`, "may not change labels")
	c.try(network, "PATCH", "nodes/w-1/status", `{metadata: {finalizers: [example.com/stay]}}`, "may not change finalizers")
	c.try(network, "PATCH", "nodes/w-1/status", `{metadata: {ownerReferences: [{apiVersion: v1, kind: Namespace, name: gone, uid: "1"}]}}`, "ownerReferences")
}

// provisionerIsConfined changes one thing at a time in the provisioner's own pod and volume.
func (c *cluster) provisionerIsConfined() {
	provisioner := c.asProvisioner()
	helper := `{metadata: {name: helper}, spec: {nodeName: w-1, serviceAccountName: local-path-helper,
		volumes: [{name: data, hostPath: {path: /var/lib/volumes/}}],
		containers: [{name: helper-pod, image: "` + c.imageRef("local-path-provisioner") + `", command: [/usr/local/bin/local-path-helper],
			args: [-p, /var/lib/volumes/pvc-1_a_b, -s, "1", -m, Filesystem, -a, create], volumeMounts: [{name: data, mountPath: /var/lib/volumes/}]}]}}`
	const onlyHelper, onlyDirectory = "only its helper pod", "only the directory"
	for _, change := range []struct {
		refusal string
		pairs   []string
	}{
		{"", nil},
		{"", []string{"w-1", "cp-1", "create", "delete"}},
		{"disk of etcd", []string{"w-1", "cp-1"}},
		{onlyDirectory, []string{"/var/lib/volumes/", "/etc/kubernetes/pki/"}},
		{onlyDirectory, []string{"/var/lib/volumes/", "/etc/kubernetes/pki/", "create", "delete"}},
		{onlyDirectory, []string{"/var/lib/volumes/", "/var/lib/volumes/pvc-2_a_b/link/"}},
		{onlyDirectory, []string{"mountPath: /var/lib/volumes/", "mountPath: /usr/local/bin"}},
		{onlyDirectory, []string{"volumes: [", "volumes: [{name: keys, hostPath: {path: /etc}}, "}},
		{onlyHelper, []string{"local-path-provisioner:", "loadbalancer:"}},
		{onlyHelper, []string{"[/usr/local/bin/local-path-helper]", "[sh]"}},
		{onlyHelper, []string{"nodeName: w-1", "nodeName: w-1, hostPID: true"}},
		{onlyHelper, []string{"nodeName: w-1", "nodeName: w-1, initContainers: [{name: first, image: none}]"}},
		{onlyHelper, []string{"nodeName: w-1", "nodeSelector: {kubernetes.io/hostname: cp-1}"}},
		{onlyHelper, []string{"name: helper-pod", "name: helper-pod, securityContext: {privileged: true}"}},
		{onlyHelper, []string{"name: helper-pod", "name: helper-pod, lifecycle: {postStart: {exec: {command: [sh]}}}"}},
	} {
		c.try(provisioner, "POST", "namespaces/slipway-volumes/pods", strings.NewReplacer(change.pairs...).Replace(helper), change.refusal)
	}
	const inDirectory = "in the directory"
	for source, refusal := range map[string]string{
		"hostPath: {path: /var/lib/volumes/pvc-1_a_b}":      "",
		"hostPath: {path: /etc/kubernetes/pki}":             inDirectory,
		"hostPath: {path: /var/lib/volumes/pvc-2_a_b}":      inDirectory,
		"hostPath: {path: /var/lib/volumes/pvc-1_a_b/link}": inDirectory,
		"nfs: {server: example.com, path: /}":               inDirectory,
	} {
		c.try(provisioner, "POST", "persistentvolumes", `{metadata: {name: pvc-1}, spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1}, `+source+`}}`, refusal)
	}
}

// service returns a Service with one external address and one port.
func service(name, address string, port int) string {
	return fmt.Sprintf(`{metadata: {name: %s}, spec: {externalIPs: [%q], ports: [{name: first, port: %d}]}}`, name, address, port)
}

// ownAddressesAreRefused needs a cluster with an endpoint that allows externalIPs. other is a machine's address besides that of cp-1.
func (c *cluster) ownAddressesAreRefused(other string) {
	const path = "namespaces/default/services"
	admin := c.as("")
	c.try(admin, "POST", path, service("s", "192.0.2.1", 22), "")
	for _, address := range []string{c.at("cp-1"), other, c.net + ".100", "10.96.0.10", "10.244.1.2"} {
		c.try(admin, "POST", path, service("s", address, 22), "may not name a machine")
	}
	for _, address := range []string{"0" + c.at("cp-1"), "::ffff:" + c.at("cp-1")} {
		c.try(admin, "POST", path, service("s", address, 22), "externalIPs")
	}
}

// allowExternalIPs is a block of a cluster file.
const allowExternalIPs = "network {\n  external_ips = true\n}\n"
