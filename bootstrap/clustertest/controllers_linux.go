package clustertest

import (
	"cmp"
	"maps"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/kubeversion"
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
			renew(c, "leases/kube-node-lease/"+m.name, time.Time{})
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
			if m.works(name) && !time.Now().Before(w.electionEnds) {
				renew(c, "leases/kube-system/"+name, w.electionEnds)
			}
		}
	}
	w.signClusterInfo(c)
	w.runDaemonSets(c)
	w.runDatabase(c)
}

const proxyKey = "daemonsets/kube-system/kube-proxy"

// runDaemonSets does the work of the controller of DaemonSets. Only kube-proxy has pods. The others are ready at once.
func (w *World) runDaemonSets(c *cluster) {
	for key, set := range c.store.objects {
		if !strings.HasPrefix(key, "daemonsets/") {
			continue
		}
		desired, updated, ready := 1, 1, 1
		if key == proxyKey {
			desired, updated, ready = w.runProxies(c, set)
		}
		status := object{"desiredNumberScheduled": desired, "updatedNumberScheduled": updated, "numberReady": ready}
		if old, _ := set["status"].(object); !maps.Equal(old, status) {
			c.put(key, merge(set, object{"status": status}))
		}
	}
}

// runProxies gives each Node a pod of kube-proxy, and counts them. A pod is Ready if its Node is, and the machine has
// its image. A kubelet that is silent does not replace its pod.
func (w *World) runProxies(c *cluster, set object) (desired, updated, ready int) {
	image := text(field(set, "spec", "template", "spec", "containers").([]any)[0].(object), "image")
	for _, m := range w.machines {
		key := "pods/kube-system/kube-proxy-" + m.name
		n, pod := c.store.objects[nodeKey(m)], c.store.objects[key]
		if n == nil {
			for _, orphan := range []string{key, "pods/kube-system/slipway-balancer-" + m.name} { // as the garbage collector of pods does
				if c.store.objects[orphan] != nil {
					c.put(orphan, nil)
				}
			}
			continue
		}
		summary := text(n, "status", "phase")
		runs := image
		if pod != nil && strings.HasPrefix(summary, "Unknown") {
			runs = text(pod, "metadata", "annotations", "image")
		}
		podIs := "False"
		if strings.HasPrefix(summary, "True") && m.hasImage(runs) {
			podIs = "True"
			ready++
		}
		if desired++; runs == image {
			updated++
		}
		if text(pod, "status", "message") == runs+podIs+image {
			continue
		}
		metadata := object{
			"generateName": "kube-proxy-", "annotations": object{"image": runs},
			"ownerReferences": []object{{"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "kube-proxy", "controller": true}},
		}
		if runs != image {
			metadata["deletionTimestamp"] = time.Now().UTC().Format(time.RFC3339)
		}
		c.put(key, object{"metadata": metadata, "spec": object{"nodeName": m.name}, "status": object{
			"message": runs + podIs + image, "phase": "Running", "conditions": []object{{"type": "Ready", "status": podIs}},
		}})
	}
	return desired, updated, ready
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
		if ready, version = "False", kubeversion.GitVersion(kubelet.version); m.works("kubelet") {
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
func renew(c *cluster, key string, acquired time.Time) {
	if now := time.Now().UTC().Truncate(time.Second).Format(metav1.RFC3339Micro); text(c.store.objects[key], "spec", "renewTime") != now {
		c.put(key, object{"spec": object{"acquireTime": acquired.UTC().Format(metav1.RFC3339Micro), "renewTime": now}})
	}
}

func publishRootCA(c *cluster, bundle string) {
	if key := "configmaps/kube-system/" + kube.RootCAConfigMap; text(c.store.objects[key], "data", "ca.crt") != bundle {
		c.put(key, object{"data": object{"ca.crt": bundle}})
	}
}

const (
	databaseKey = "statefulsets/default/db"
	// databaseStartTime is how long a pod of the database takes to become Ready. Its node is Ready much sooner.
	databaseStartTime = 3 * time.Second
)

// RunDatabase starts a StatefulSet without a disruption budget. Each of its two pods is tied to one of w-1 and w-2.
// From now on, no step may take its last Ready pod. [World.Break] knows it as the program "db",
// of the kubelet's version.
func (w *World) RunDatabase() {
	w.edit("w-1", func(*machine) { w.live().put(databaseKey, object{"spec": object{"replicas": 2}}) })
	time.Sleep(databaseStartTime)
	w.edit("w-1", func(*machine) {})
}

// runDatabase does the work of the StatefulSet's controller and of the kubelets.
func (w *World) runDatabase(c *cluster) {
	if c.store.objects[databaseKey] == nil {
		return
	}
	ready := 0
	for _, m := range w.machines {
		if !strings.HasPrefix(m.name, "w-") {
			continue
		}
		key := "pods/default/db-" + m.name
		pod := c.store.objects[key]
		if pod == nil && m.works("kubelet") && field(c.store.objects[nodeKey(m)], "spec", "unschedulable") != true {
			owner := object{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "controller": true}
			pod = c.put(key, object{
				"metadata": object{"ownerReferences": []object{owner}},
				"spec":     object{"nodeName": m.name, "restartPolicy": "Always"},
				"status":   object{"message": time.Now().Add(databaseStartTime).Format(time.RFC3339Nano)},
			})
		}
		due, err := time.Parse(time.RFC3339Nano, text(pod, "status", "message"))
		if err != nil || time.Now().Before(due) || m.broken == "db "+m.programs["kubelet"].version {
			continue
		}
		if ready++; text(pod, "status", "phase") == "" {
			conditions := []object{{"type": "Ready", "status": "True"}}
			c.put(key, merge(pod, object{"status": object{"phase": "Running", "conditions": conditions}}))
		}
	}
	if served := field(c.store.objects[databaseKey], "status") != nil; ready == 0 && served {
		w.violate("the database has no Ready pod")
	} else if ready > 0 && !served {
		c.put(databaseKey, merge(c.store.objects[databaseKey], object{"status": object{}}))
	}
}
