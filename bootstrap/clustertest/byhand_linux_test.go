package clustertest

import (
	"strings"
	"testing"
)

// createByHand runs init on the first of nodes and join on the others, and writes the ConfigMap "old".
func createByHand(t *testing.T, w *World, version, nodes string) {
	t.Helper()
	for i, name := range strings.Fields(nodes) {
		if i == 0 {
			succeed(t, w, initOn(w, name, version))
			w.Write("old")
		} else {
			succeed(t, w, joinOn(t, w, name, version))
		}
	}
}

// sweepByHand sweeps a command in a cluster that was made by hand. Running it once more must finish it.
func sweepByHand(t *testing.T, prepare func(*testing.T, *World), command func(*testing.T, *World) Command, check func(*testing.T, *World), always ...Fault) {
	t.Parallel()
	var c Command
	Sweep(t, Scenario{
		Prepare: func(t *testing.T, w *World) {
			prepare(t, w)
			c = command(t, w)
		},
		Always: always,
		Run:    func(_ *testing.T, w *World, f Fault) *Process { return w.Run(c, f) },
		Finish: func(t *testing.T, w *World, first *Process) {
			if interrupted(t, first) {
				succeed(t, w, c)
			}
			check(t, w)
		},
	})
}

// consistsOf returns a check that the cluster has exactly these nodes, and its data.
func consistsOf(version, nodes string) func(*testing.T, *World) {
	return func(t *testing.T, w *World) {
		w.CheckDeclared(version, strings.Fields(nodes)...)
		if !w.Has("old") {
			t.Error("the user's data is gone")
		}
	}
}

func TestInit(t *testing.T) {
	_, version := Versions()
	sweepByHand(t, func(*testing.T, *World) {},
		func(_ *testing.T, w *World) Command { return initOn(w, "cp-1", version) },
		func(_ *testing.T, w *World) { w.CheckDeclared(version, "cp-1") })
}

func TestJoin(t *testing.T) {
	t.Parallel()
	_, version := Versions()
	for name, before := range map[string]string{"w-2": "cp-1", "cp-2": "cp-1", "cp-3": "cp-1 cp-2"} {
		t.Run(name, func(t *testing.T) {
			sweepByHand(t, func(t *testing.T, w *World) { createByHand(t, w, version, before) },
				func(t *testing.T, w *World) Command { return joinOn(t, w, name, version) },
				consistsOf(version, before+" "+name))
		})
	}
}

func TestReset(t *testing.T) {
	t.Parallel()
	_, version := Versions()
	for name, after := range map[string]string{"w-1": "cp-1", "cp-2": "cp-1", "cp-1": "cp-2 cp-3"} {
		t.Run(name, func(t *testing.T) {
			before := after + " " + name
			if name == "cp-1" { // on which the cluster began
				before = name + " " + after
			}
			sweepByHand(t, func(t *testing.T, w *World) {
				createByHand(t, w, version, before)
				w.Drain(name)
			},
				func(*testing.T, *World) Command { return resetOn(name) },
				consistsOf(version, after))
		})
	}
}

func TestUpgradeByHand(t *testing.T) {
	t.Parallel()
	older, newer := Versions()
	for nodes, swept := range map[string][]int{"cp-1 cp-2 cp-3 w-1": {0, 1, 3, 4}, "cp-1": {0}} {
		commands := func(w *World) (all []Command) {
			names := strings.Fields(nodes)
			all = append(all, upgradeApplyOn(w, names[0], newer))
			for _, name := range names[1:] {
				all = append(all, upgradeNodeOn(w, name, newer))
			}
			return append(all, upgradeFinishOn(w, names[0], newer))
		}
		for _, i := range swept {
			t.Run(commands(new(World))[i].Name+" of "+nodes, func(t *testing.T) {
				sweepByHand(t,
					func(t *testing.T, w *World) {
						createByHand(t, w, older, nodes)
						for _, c := range commands(w)[:i] {
							succeed(t, w, c)
						}
					},
					func(_ *testing.T, w *World) Command { return commands(w)[i] },
					func(t *testing.T, w *World) {
						for _, c := range commands(w)[i+1:] {
							succeed(t, w, c)
						}
						consistsOf(newer, nodes)(t, w)
					})
			})
		}
	}
}
