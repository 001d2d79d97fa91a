package clustertest

import (
	"strings"
	"testing"
	"time"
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
	for name, c := range map[string]struct {
		undertaking
		disasters []disaster
	}{
		"a takeover loses its quorum and its state": {takeover, []disaster{{dies, "cp-2"}, {dies, "cp-3"}, state}},
		"a takeover loses all data and its state":   {takeover, []disaster{{isDamaged, "cp-1"}, {isDamaged, "cp-2"}, {isDamaged, "cp-3"}, state}},
		"a takeover loses all control planes":       {takeover, []disaster{{dies, "cp-1"}, {dies, "cp-2"}, {dies, "cp-3"}}},
		"only a learner is left":                    {learner, []disaster{{dies, "cp-1"}}},
		"another survivor has later writes":         {behind, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Test(t, func(t *testing.T, w *World) {
				o := c.begin(t, w)
				o.Cluster = &o
				defer func() { t.Log("the way back:\n" + strings.Join(o.Story, "\n")) }()
				c.survive(&o, misfortune{disasters: c.disasters, spare: true})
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
		o := operator{t: t, w: w}
		o.Kubernetes, o.Nodes = own.version, []string{"cp-4", "w-1"}
		restore := o.parse([]string{"backup", "restore", archivePath(w), "--gone", "cp-1", "--accept", "replace-original"}, nil)
		refuse(t, w, restore, "through control planes that the file does not declare")
	})
}
