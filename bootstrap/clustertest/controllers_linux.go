package clustertest

import (
	"cmp"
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
	var working []*machine
	for _, m := range w.machines {
		// The kubelet of a control plane knows only the API server beside it.
		reports := m.has("kubelet") && !m.hangs && (!m.isControlPlane() || w.servesAPI(m) || m.broken == staleMember)
		reports = reports && m.programs["kubelet"].address == m.address && w.findsAPI(m)
		n := w.reportNode(c, m, reports)
		if n == nil {
			w.collectOrphans(c, m)
		}
		if reports && m.works("kubelet") {
			working = append(working, m)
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
	for _, m := range working {
		w.runPodNetwork(c, m)
	}
	w.runDatabase(c)
}

func podKey(m *machine) string { return "pods/default/app-" + m.name }

func nodeKey(m *machine) string { return "nodes//" + m.name }

// nodeState is what the condition Ready of a Node says.
type nodeState string

const (
	nodeReady          nodeState = "ready"
	nodeWithoutNetwork nodeState = "without network" // its kubelet works
	nodeBroken         nodeState = "broken"
	nodeSilent         nodeState = "silent"
)

func (s nodeState) condition() object {
	switch s {
	case nodeReady:
		return object{"type": "Ready", "status": "True"}
	case nodeWithoutNetwork:
		return object{"type": "Ready", "status": "False", "message": "container runtime network not ready: NetworkPluginNotReady"}
	case nodeBroken:
		return object{"type": "Ready", "status": "False"}
	default:
		return object{"type": "Ready", "status": "Unknown"}
	}
}

// nodeStateOf returns the state that reportNode has noted in the phase of n.
func nodeStateOf(n object) nodeState {
	state, _, _ := strings.Cut(text(n, "status", "phase"), ",")
	return nodeState(state)
}

// reportNode updates the status of m's Node, and returns the Node. A kubelet registers only once after it has started.
func (w *World) reportNode(c *cluster, m *machine, reports bool) object {
	n, kubelet := c.store.objects[nodeKey(m)], m.programs["kubelet"]
	if n == nil && (!reports || kubelet.registered || c.hasDeadWebhook()) {
		return nil
	}
	if !m.rebootAt.IsZero() { // a reboot ends before Kubernetes notices it
		return n
	}
	wasUnnoticed := m.unnoticed
	if m.unnoticed = m.unnoticed && (!reports || !m.works("kubelet")); m.unnoticed {
		return n
	}
	state, version := nodeSilent, text(n, "status", "nodeInfo", "kubeletVersion")
	boot := text(n, "status", "nodeInfo", "bootID")
	if reports {
		boot, version = m.bootID(), kubeversion.GitVersion(kubelet.version)
		switch {
		case !m.works("kubelet"):
			state = nodeBroken
		case !m.network.isUp:
			state = nodeWithoutNetwork
		default:
			state = nodeReady
		}
		kubelet.registered = true
		m.programs["kubelet"] = kubelet
	}
	if summary := string(state) + "," + version + boot + kubelet.address; wasUnnoticed || text(n, "status", "phase") != summary {
		return c.put(nodeKey(m), merge(n, object{"status": object{
			"phase":      summary,
			"conditions": []object{state.condition()},
			"addresses":  []object{{"type": "InternalIP", "address": cmp.Or(kubelet.address, m.address)}},
			"nodeInfo":   object{"kubeletVersion": version, "containerRuntimeVersion": "containerd://2.4.4", "bootID": boot, "architecture": m.arch()},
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
