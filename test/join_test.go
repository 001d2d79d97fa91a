//go:build lab

package test

import "testing"

// TestByHand lives such a cluster's life: begun, joined by two workers and two control planes, taken over by apply, left and
// joined again, without the holder of its address for a while, and given up machine by machine.
func TestByHand(t *testing.T) {
	b := newByHand(t)
	b.step("init", func(*testing.T) { b.begins() })
	b.step("wrong joins of workers are refused", func(*testing.T) { b.refusesWorkers() })
	b.step("workers join", func(*testing.T) { b.workersJoin() })
	b.step("a worker attacks", func(*testing.T) { b.attacked() })
	b.step("the declaration reads no files", func(*testing.T) { b.readsNoFiles() })
	b.step("wrong joins of control planes are refused", func(*testing.T) { b.refusesControlPlanes() })
	b.step("control planes join", func(*testing.T) { b.controlPlanesJoin() })
	b.step("a second join changes nothing", func(*testing.T) { b.joinsAgain() })
	b.step("apply adopts the cluster", func(*testing.T) { b.adopted(b.all()) })
	b.step("a stolen name is refused", func(*testing.T) { b.refusesStolenName() })
	b.step("the holder of the address loses power", func(*testing.T) { b.losesHolder() })
	b.step("all machines leave", func(*testing.T) { b.leaves() })
}
