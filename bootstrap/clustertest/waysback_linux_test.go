package clustertest

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/node"
)

// TestWaysBack has cases that the search for dead ends does not generate: three disasters, or a history before them.
func TestWaysBack(t *testing.T) {
	t.Parallel()
	const three, five = "cp-1 cp-2 cp-3 w-1", "cp-1 cp-2 cp-3 cp-4 cp-5 w-1"
	state := disaster{isLost, "the state"}
	takeover := undertaking{nodes: three, prepare: func(o *operator) {
		beginTakeover(o)
		o.runWith([]string{"apply"}, Fault{Step: "w-1 converge #1", Mode: KillAfter})
	}}
	learner := undertaking{nodes: "cp-1 w-1", prepare: func(o *operator) {
		o.Nodes = strings.Fields(three)
		o.runWith([]string{"apply"}, Fault{Step: "etcd MemberPromote cp-2 #1", Mode: KillBefore})
		time.Sleep(time.Minute)
	}}
	behind := undertaking{nodes: five, on: "cp-1", prepare: func(o *operator) {
		o.w.CutOff("cp-1", true)
		o.w.Write("missed")
		for _, name := range []string{"cp-2", "cp-3", "cp-4"} {
			o.kill(name)
		}
		o.w.CutOff("cp-1", false)
	}}
	halfClaimed := undertaking{nodes: three, prepare: func(o *operator) {
		beginTakeover(o)
		must(o.t, os.Remove(o.w.named("cp-2").Path(node.InventoryFile)))
	}}
	recovered := undertaking{nodes: three, prepare: func(o *operator) {
		o.kill("cp-2")
		o.kill("cp-3")
		o.succeed("etcd recover --gone cp-2,cp-3")
	}}
	returned := undertaking{nodes: three, prepare: func(o *operator) {
		recovered.prepare(o)
		o.Dead = nil
		powerOn(o.t, o.w, "cp-2 cp-3")
	}}
	removed := undertaking{nodes: three, on: "cp-1", prepare: func(o *operator) {
		o.w.PowerOff("cp-3")
		o.succeed("etcd remove cp-3")
		o.w.PowerOn("cp-3")
		o.At = "cp-3"
	}}
	for name, c := range map[string]struct {
		undertaking
		disasters []disaster
	}{
		"a takeover loses its quorum and its state": {takeover, []disaster{{dies, "cp-2"}, {dies, "cp-3"}, state}},
		"a takeover loses all data and its state":   {takeover, []disaster{{isDamaged, "cp-1"}, {isDamaged, "cp-2"}, {isDamaged, "cp-3"}, state}},
		"a takeover loses all control planes":       {takeover, []disaster{{dies, "cp-1"}, {dies, "cp-2"}, {dies, "cp-3"}}},
		"only a learner is left":                    {learner, []disaster{{dies, "cp-1"}}},
		"another survivor has later writes":         {behind, nil},
		"a takeover has not claimed all machines":   {halfClaimed, []disaster{{dies, "cp-3"}}},
		"the lost return together after a recovery": {returned, nil},
		"one member's data is deleted":              {undertaking{nodes: three}, []disaster{{isWiped, "cp-1"}}},
		"two members' data is deleted":              {undertaking{nodes: three}, []disaster{{isWiped, "cp-1"}, {isWiped, "cp-2"}}},
		"all data is deleted":                       {undertaking{nodes: three}, []disaster{{isWiped, "cp-1"}, {isWiped, "cp-2"}, {isWiped, "cp-3"}}},
		"the only member's data is deleted by hand": {undertaking{nodes: "cp-1 w-1", on: "cp-1"}, []disaster{{isWiped, "cp-1"}}},
		"one member's data is deleted by hand":      {undertaking{nodes: three, on: "cp-1"}, []disaster{{isWiped, "cp-1"}}},
		"a removed control plane returns":           {removed, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Test(t, func(t *testing.T, w *World) {
				o := c.begin(t, w)
				o.Cluster = &o
				defer func() { t.Log("the way back:\n" + strings.Join(o.Story, "\n")) }()
				c.survive(&o, misfortune{disasters: c.disasters, spare: true})
				for _, command := range o.Refused {
					if !strings.Contains(command, "has one of these keys") { // only the restore reads the chosen backup
						t.Error("REFUSED:", command)
					}
				}
			})
		})
	}
}

func TestRestoreSparesUnknownControlPlanes(t *testing.T) {
	t.Parallel()
	own, colleague := declare("cp-1 w-1"), declare("cp-1 cp-2 cp-3 w-1")
	colleague.operator = "colleague"
	Test(t, func(t *testing.T, w *World) {
		own.create(t, w)
		succeed(t, w, own.backup(t, w))
		succeed(t, w, colleague.apply(t, w))
		w.Kill("cp-1")
		time.Sleep(time.Minute)
		restore := restoreCommand(t, w, own.version, "cp-4 w-1", "--gone cp-1 --accept replace-original")
		refuse(t, w, restore, "through control planes that the file does not declare")
	})
}

// restoreCommand returns the restore of the usual archive with more arguments, on these nodes.
func restoreCommand(t *testing.T, w *World, version, nodes, args string) Command {
	o := operator{t: t, w: w}
	o.Kubernetes, o.Nodes = version, strings.Fields(nodes)
	return o.parse(append([]string{"backup", "restore", archivePath(w)}, strings.Fields(args)...), nil)
}

// Without the flag, the second run would leave the only cluster marked as a copy.
func TestRemedyRepeatsReplaceOriginal(t *testing.T) {
	t.Parallel()
	original, moved := declare("cp-1"), declare("cp-2")
	Test(t, func(t *testing.T, w *World) {
		original.create(t, w)
		succeed(t, w, original.backup(t, w))
		w.PowerOff("cp-1")
		restore := restoreCommand(t, w, moved.version, moved.nodes, "--gone cp-1 --accept replace-original")
		strike(t, w, restore, Fault{Step: "cp-2 converge #2", Mode: KillAfter})
		refusedWith(t, w, moved.apply(t, w), "--accept replace-original")
	})
}

func TestRestoreFindsALaterSnapshot(t *testing.T) {
	t.Parallel()
	for _, isAccepted := range []bool{false, true} {
		Test(t, func(t *testing.T, w *World) {
			o := undertaking{nodes: "cp-1 cp-2 cp-3 w-1"}.begin(t, w)
			o.Cluster, o.Spares = &o, []string{"cp-6"}
			o.kill("cp-2")
			o.kill("cp-3")
			o.succeed("etcd recover --gone cp-2,cp-3")
			o.kill("cp-1")
			if isAccepted {
				succeed(t, w, restoreCommand(t, w, o.Kubernetes, "cp-6 w-1", "--gone cp-1,cp-2,cp-3 --accept replace-original --accept older-backup"))
			} else {
				must(t, o.Reach("doctor", []string{"doctor"}, o.Operator.Run("doctor")))
			}
			if w.Has("new") == isAccepted {
				t.Errorf("with --accept older-backup: %t; what was written after the backup is kept: %[1]t", isAccepted)
			}
		})
	}
}

// The operator's file and state directory are both older than the backup.
func TestRestoreFindsAControlPlaneInTheBackup(t *testing.T) {
	t.Parallel()
	own, colleague := declare("cp-1 w-1"), declare("cp-1 cp-2 cp-3 w-1")
	colleague.operator = "colleague"
	for _, isUnexaminable := range []bool{false, true} {
		Test(t, func(t *testing.T, w *World) {
			own.create(t, w)
			succeed(t, w, colleague.apply(t, w))
			succeed(t, w, colleague.backup(t, w))
			w.Kill("cp-1")
			w.Kill("cp-2")
			if isUnexaminable {
				w.DeleteManifest("cp-3", "etcd") // a member that answers needs no check
				w.edit("cp-3", func(m *machine) { m.data.unexaminable = true })
			}
			refuse(t, w, restoreCommand(t, w, own.version, "cp-4 w-1", "--gone cp-1,cp-2 --accept replace-original"), "cp-3 (10.0.0.13) is not in the file")
		})
	}
}

// The firewall must not keep the news of their removal from the members that return.
func TestGivenUpMembersFormNoSecondCluster(t *testing.T) {
	t.Parallel()
	Test(t, func(t *testing.T, w *World) {
		o := undertaking{nodes: "cp-1 cp-2 cp-3 w-1"}.begin(t, w)
		o.kill("cp-2")
		o.kill("cp-3")
		o.Nodes = []string{"cp-1", "w-1"}
		o.succeed("etcd recover --gone cp-2,cp-3")
		o.succeed("apply")
		powerOn(t, w, "cp-2 cp-3")
		for _, name := range []string{"cp-2", "cp-3"} {
			w.edit(name, func(m *machine) {
				if w.memberOn(m) != nil {
					t.Errorf("the member on %s runs", name)
				}
			})
		}
	})
}
