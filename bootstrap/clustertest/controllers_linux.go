package clustertest

import (
	"cmp"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
)

// runControllers does the work of kubelets and controllers: Nodes follow their machines, Leases are renewed, and every
// worker that takes pods runs one.
func (w *World) runControllers(c *cluster) {
	if c.store.objects["namespaces//kube-system"] == nil {
		c.put("namespaces//kube-system", object{})
	}
	published := false
	for _, m := range w.machines {
		// The kubelet of a control plane knows only the API server beside it.
		reports := m.has("kubelet") && (!m.isControlPlane() || w.servesAPI(m) || m.broken == staleMember)
		reports = reports && m.programs["kubelet"].address == m.address && w.findsAPI(m)
		n := w.reportNode(c, m, reports)
		if reports && m.works("kubelet") {
			renew(c, "leases/kube-node-lease/"+m.name)
			w.runOneShots(c, m)
			if n != nil && !m.isControlPlane() && field(n, "spec", "unschedulable") != true && c.store.objects[podKey(m)] == nil {
				c.put(podKey(m), object{
					"metadata": object{"ownerReferences": []object{{"kind": "ReplicaSet", "name": "app", "controller": true}}},
					"spec":     object{"nodeName": m.name},
				})
			}
		}
		if !published && m.works("kube-controller-manager") {
			published = true
			publishRootCA(c, string(m.file(layout.PKI+"/ca.crt")))
		}
		for _, name := range []string{"kube-controller-manager", "kube-scheduler"} {
			if m.works(name) {
				renew(c, "leases/kube-system/"+name)
			}
		}
	}
	w.signClusterInfo(c)
	w.runDatabase(c)
}

func podKey(m *machine) string { return "pods/default/app-" + m.name }

func nodeKey(m *machine) string { return "nodes//" + m.name }

// reportNode updates the status of m's Node, and returns the Node. A kubelet registers only once after it has started.
func (w *World) reportNode(c *cluster, m *machine, reports bool) object {
	n, kubelet := c.store.objects[nodeKey(m)], m.programs["kubelet"]
	if n == nil && (!reports || kubelet.registered) {
		return nil
	}
	if !m.rebootAt.IsZero() { // a reboot ends before Kubernetes notices it
		return n
	}
	wasUnnoticed := m.unnoticed
	if m.unnoticed = m.unnoticed && (!reports || !m.works("kubelet")); m.unnoticed {
		return n
	}
	ready, version := "Unknown", text(n, "status", "nodeInfo", "kubeletVersion")
	boot := text(n, "status", "nodeInfo", "bootID")
	if reports {
		boot = m.bootID()
		if ready, version = "False", "v"+kubelet.version; m.works("kubelet") {
			ready = "True"
		}
		kubelet.registered = true
		m.programs["kubelet"] = kubelet
	}
	if summary := ready + version + boot + kubelet.address; wasUnnoticed || text(n, "status", "phase") != summary {
		return c.put(nodeKey(m), merge(n, object{"status": object{
			"phase":      summary,
			"conditions": []object{{"type": "Ready", "status": ready}},
			"addresses":  []object{{"type": "InternalIP", "address": cmp.Or(kubelet.address, m.address)}},
			"nodeInfo":   object{"kubeletVersion": version, "bootID": boot, "architecture": m.arch()},
		}}))
	}
	return n
}

// renew renews a Lease once a second.
func renew(c *cluster, key string) {
	if now := time.Now().UTC().Truncate(time.Second).Format(metav1.RFC3339Micro); text(c.store.objects[key], "spec", "renewTime") != now {
		c.put(key, object{"spec": object{"renewTime": now}})
	}
}

func publishRootCA(c *cluster, bundle string) {
	if key := "configmaps/kube-system/" + kube.RootCAConfigMap; text(c.store.objects[key], "data", "ca.crt") != bundle {
		c.put(key, object{"data": object{"ca.crt": bundle}})
	}
}
