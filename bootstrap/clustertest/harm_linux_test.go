package clustertest

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/certs/rotate"
	"github.com/slipway/slipway/bootstrap/drill"
	"github.com/slipway/slipway/bootstrap/maintain"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/reset"
	"github.com/slipway/slipway/bootstrap/upgrade"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// unasked returns a function that runs op as without a terminal and without --yes.
func unasked[P operation.Planned](op operation.Operation[P]) func(context.Context, *reach.Reach) error {
	return func(ctx context.Context, via *reach.Reach) error {
		_, err := op.Run(ctx, via, operation.Consent{})
		return err
	}
}

// cachePod returns the only pod of a workload. It has an emptyDir.
func cachePod(name, node string) map[string]object {
	owner := object{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "cache", "controller": true}
	return map[string]object{"pods/shop/" + name: {
		"metadata": object{"ownerReferences": []object{owner}},
		"spec":     object{"nodeName": node, "restartPolicy": "Always", "volumes": []object{{"emptyDir": object{}}}},
		"status":   object{"conditions": []object{{"type": "Ready", "status": "True"}}},
	}}
}

const (
	losesData   = "emptyDir or ephemeral volumes: shop/cache-a on w-1"
	lastReplica = "ReplicaSet shop/cache will have an outage: its only Ready pod is on w-1 (shop/cache-a)"
)

func TestEveryDrainAsks(t *testing.T) {
	t.Parallel()
	from, to := upgradeFiles("cp-1 w-1 w-2")
	Test(t, func(t *testing.T, w *World) {
		from.create(t, w)
		putAll(w, cachePod("cache-a", "w-1"))
		smaller := file{version: from.version, nodes: "cp-1 w-2"}
		applies := unasked(apply.Operation(apply.Options{}))
		for _, c := range []Command{
			to.command(t, w, "upgrade", applies),
			smaller.command(t, w, "removal", applies),
			to.command(t, w, "drill", unasked(drill.Upgrade(drill.Options{}))),
			from.command(t, w, "node out", unasked(maintain.Out("w-1"))),
			from.command(t, w, "maintain", unasked(maintain.Maintain(maintain.Options{Reboot: maintain.Always}))),
		} {
			refuseUnchanged(t, w, c, losesData)
			refuse(t, w, c, lastReplica)
		}
		refuseUnchanged(t, w, from.command(t, w, "stop", unasked(maintain.Stop(maintain.StopOptions{}))), losesData)

		w.PowerOff("w-1") // it misses the upgrade, and keeps its pod
		if err := w.Run(to.apply(t, w), Fault{}).Err; exit.Code(err) != exit.Skipped {
			t.Fatalf("the upgrade ends with %v, want w-1 skipped", err)
		}
		w.PowerOn("w-1")
		time.Sleep(startTime)
		refuseUnchanged(t, w, to.command(t, w, "certs rotate", unasked(rotate.Rotate(rotate.Options{}))), losesData)
		refuseUnchanged(t, w, to.command(t, w, "apply that catches up", applies), losesData)
		succeed(t, w, to.apply(t, w))
		putAll(w, cachePod("cache-a", "w-1"))
		refuseUnchanged(t, w, to.command(t, w, "rollback", unasked(apply.Operation(apply.Options{Rollback: true}))), losesData)
	})
}

func TestDrainByHandAsks(t *testing.T) {
	t.Parallel()
	older, newer := Versions()
	Test(t, func(t *testing.T, w *World) {
		createByHand(t, w, older, "cp-1 w-1")
		putAll(w, cachePod("cache-a", "w-1"))
		succeed(t, w, onNode("cp-1", "upgrade apply", w.Bundle(newer), agreed(upgrade.Apply(newer))))
		for _, c := range []Command{
			onNode("w-1", "upgrade node", w.Bundle(newer), unasked(upgrade.Node())),
			{Name: "reset on w-1", On: "w-1", Do: unasked(reset.Operation(reset.Options{}))},
		} {
			refuseUnchanged(t, w, c, losesData)
			refuse(t, w, c, "ReplicaSet shop/cache may have an outage")
		}
		succeed(t, w, upgradeNodeOn(w, "w-1", newer))
	})
}

// The pod is replaced between plan --out and apply.
func TestSavedPlanCoversReplacedPods(t *testing.T) {
	t.Parallel()
	from, to := declare("cp-1 w-1"), declare("cp-1")
	Test(t, func(t *testing.T, w *World) {
		from.create(t, w)
		remove := putAll(w, cachePod("cache-a", "w-1"))
		var saved *plan.Plan
		succeed(t, w, to.command(t, w, "plan", func(ctx context.Context, via *reach.Reach) (err error) {
			saved, err = planApply(ctx, via, apply.Options{})
			return err
		}))
		if shown := strings.Join(saved.Warnings, "\n"); !strings.Contains(shown, losesData) {
			t.Errorf("the plan shows %q, want %q", shown, losesData)
		}
		remove()
		putAll(w, cachePod("cache-b", "w-1"))
		applySaved := to.command(t, w, "apply PLAN", unasked(apply.Operation(apply.Options{Saved: saved})))

		remove = putAll(w, map[string]object{"pods/other/new": cachePod("new", "w-1")["pods/shop/new"]})
		refuseUnchanged(t, w, applySaved, "other/new on w-1")
		remove()
		succeed(t, w, applySaved)
	})
}

// While no API server answers, the plan cannot name pods. It asks only if workers are drained.
func TestRepairAsksOnlyForDrainsOfWorkers(t *testing.T) {
	t.Parallel()
	from, to := upgradeFiles("cp-1 w-1")
	Test(t, func(t *testing.T, w *World) {
		from.create(t, w)
		succeed(t, w, to.apply(t, w))
		putAll(w, cachePod("cache-a", "w-1"))
		w.edit("cp-1", func(m *machine) {
			delete(m.resources, node.StaticPodID(layout.APIServer))
			delete(m.programs, layout.APIServer)
		})
		rollback := to.command(t, w, "rollback", unasked(apply.Operation(apply.Options{Rollback: true})))
		refuseUnchanged(t, w, withOutage(rollback), "end last replicas: w-1")
		succeed(t, w, withOutage(to.command(t, w, "repair", unasked(apply.Operation(apply.Options{})))))
	})
}
