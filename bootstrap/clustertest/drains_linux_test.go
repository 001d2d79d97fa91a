package clustertest

import (
	"slices"
	"testing"

	"github.com/slipway/slipway/bootstrap/maintain"
)

// putAll stores objects by their keys, and returns a function that deletes them.
func putAll(w *World, objects map[string]object) (remove func()) {
	w.edit("cp-1", func(*machine) {
		for key, o := range objects {
			w.live().put(key, o)
		}
	})
	return func() {
		w.edit("cp-1", func(*machine) {
			for key := range objects {
				w.live().put(key, nil)
			}
		})
	}
}

// webhookOnWorker returns a webhook for all resources, whose only pod runs on w-1.
func webhookOnWorker() map[string]object {
	all := []string{"*"}
	return map[string]object{
		"mutatingwebhookconfigurations//policy": {"webhooks": []object{{
			"name":         "check.example.com",
			"clientConfig": object{"service": object{"namespace": "policy", "name": "policy"}},
			"rules":        []object{{"operations": all, "apiGroups": all, "apiVersions": all, "resources": all}},
		}}},
		"endpointslices/policy/policy": {"endpoints": []object{{"targetRef": object{"kind": "Pod", "name": "server"}}}},
		"pods/policy/server": {
			"metadata": object{"ownerReferences": []object{{"kind": "ReplicaSet", "name": "policy", "controller": true}}},
			"spec":     object{"nodeName": "w-1"},
			"status":   object{"conditions": []object{{"type": "Ready", "status": "True"}}},
		},
	}
}

func twoBudgets() map[string]object {
	all := object{"spec": object{"selector": object{}}}
	return map[string]object{"poddisruptionbudgets/default/a": all, "poddisruptionbudgets/default/b": all}
}

const (
	lastPods     = "would end the last pods of the admission webhook check.example.com"
	namesBudgets = "pod default/app-w-1 on w-1 cannot be evicted, since the PodDisruptionBudgets a and b select it"
)

// refuseUnchanged is like refuse, and wants the command to change nothing.
func refuseUnchanged(t *testing.T, w *World, c Command, says string) {
	t.Helper()
	refuse(t, w, c, says)
	if p := w.Run(c, Fault{}); slices.ContainsFunc(p.Steps, func(s Step) bool { return !s.Lock }) {
		t.Errorf("%s has done %v, want nothing", c.Name, p.Steps)
	}
}

func TestEveryDrainIsGuarded(t *testing.T) {
	t.Parallel()
	from, to := upgradeFiles("cp-1 w-1")
	Test(t, func(t *testing.T, w *World) {
		from.create(t, w)
		smaller := file{version: from.version, nodes: "cp-1"}
		guarded := func(commands ...Command) {
			t.Helper()
			for says, objects := range map[string]map[string]object{lastPods: webhookOnWorker(), namesBudgets: twoBudgets()} {
				remove := putAll(w, objects)
				for _, c := range commands {
					refuseUnchanged(t, w, c, says)
				}
				remove()
			}
		}
		guarded(from.maintain(t, w, maintain.Options{Nodes: []string{"w-1"}, Reboot: maintain.Always}), from.nodeOut(t, w, "w-1"),
			to.plan(t, w), to.apply(t, w), smaller.plan(t, w))
		succeed(t, w, to.apply(t, w))
		guarded(to.rollback(t, w))
	})
}

func TestUpgradeByHandIsGuarded(t *testing.T) {
	t.Parallel()
	older, newer := Versions()
	Test(t, func(t *testing.T, w *World) {
		createByHand(t, w, older, "cp-1 w-1")
		remove := putAll(w, webhookOnWorker())
		refuseUnchanged(t, w, upgradeApplyOn(w, "cp-1", newer), lastPods)
		remove()
		succeed(t, w, upgradeApplyOn(w, "cp-1", newer))
		remove = putAll(w, twoBudgets())
		refuseUnchanged(t, w, upgradeNodeOn(w, "w-1", newer), "default/app-w-1 on w-1 cannot be evicted, since several")
		remove()
		succeed(t, w, upgradeNodeOn(w, "w-1", newer))
	})
}

// What appears after the plan is found before the node is cordoned.
func TestDrainIsCheckedAgain(t *testing.T) {
	t.Parallel()
	from, to := upgradeFiles("cp-1 w-1")
	Test(t, func(t *testing.T, w *World) {
		from.create(t, w)
		refuse(t, w, to.command(t, w, "apply", afterPlan(func() { putAll(w, webhookOnWorker()) })), lastPods)
		w.edit("w-1", func(m *machine) {
			if n := w.live().store.objects[nodeKey(m)]; field(n, "spec", "unschedulable") == true {
				t.Errorf("w-1 is cordoned, want it untouched: %v", n)
			}
		})
	})
}
