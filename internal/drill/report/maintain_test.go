package report

import "testing"

func TestGoalOfDatabase(t *testing.T) {
	for _, c := range []struct {
		counts []int
		met    bool
	}{{[]int{3, 2, 3, 2, 3}, true}, {[]int{3, 2, 1, 3}, false}, {nil, false}} {
		r := &Report{Drill: "maintain", API: Stats{Requests: 10, Failed: 1}, Service: Stats{Requests: 10},
			Database: &Database{Replicas: 3}}
		for i, ready := range c.counts {
			r.Database.Note(ready, float64(i))
		}
		if r.judge(); r.Met != c.met {
			t.Errorf("with the counts %v, these goals are missed: %v", c.counts, r.Missed())
		}
	}
}

func TestPollsThroughRebootingNode(t *testing.T) {
	r := &Report{Stages: []Stage{
		{Name: "drain", Nodes: []NodeStage{{Node: "w-1", Start: 0, Seconds: 10}}},
		{Name: "reboot", Nodes: []NodeStage{{Node: "w-1", Start: 10, Seconds: 10}}},
		{Name: "return", Nodes: []NodeStage{{Node: "w-1", Start: 20, Seconds: 10}}},
	}}
	for _, at := range []float64{5, 15, 25, 35} {
		r.Samples = append(r.Samples,
			Sample{Kind: Poll, Node: "w-1", At: at, Error: "refused"},
			Sample{Kind: Poll, Node: "w-2", At: at, Error: "refused"})
	}
	r.ignorePollsWhileRebooting()
	for _, s := range r.Samples {
		if want := s.Node == "w-1" && s.At > 10 && s.At < 30; s.Unmeasured != want {
			t.Errorf("the poll through %s at %g s is unmeasured: %t", s.Node, s.At, s.Unmeasured)
		}
	}
}
