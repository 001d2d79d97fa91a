package clustertest

import (
	"strings"
	"time"
)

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
