//go:build lab

package test

import "testing"

// TestByHand makes a cluster with init and join, attacks it, and lets apply adopt it. TestRejoinByHand has its later life.
func TestByHand(t *testing.T) {
	b := newByHand(t)
	b.appendFile("cp-1", "node.hcl", allowExternalIPs)
	b.step("init", func(*testing.T) { b.begins() })
	b.step("wrong joins of workers are refused", func(*testing.T) { b.refusesWorkers() })
	b.step("workers join", func(*testing.T) { b.workersJoin() })
	b.step("no Service gets their addresses", func(*testing.T) { b.workerAddressesAreRefused() })
	b.step("a worker attacks", func(*testing.T) { b.attacked() })
	b.step("the declaration reads no files", func(*testing.T) { b.readsNoFiles() })
	b.step("wrong joins of control planes are refused", func(*testing.T) { b.refusesControlPlanes() })
	b.step("control planes join", func(*testing.T) { b.controlPlanesJoin() })
	b.step("a second join changes nothing", func(*testing.T) { b.joinsAgain() })
	b.step("apply adopts the cluster", func(*testing.T) { b.adopted(b.all()) })
	b.step("a stolen name is refused", func(*testing.T) { b.refusesStolenName() })
	b.step("a worker leaves", func(*testing.T) { b.leaves("w-2") })
}
