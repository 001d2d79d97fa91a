package report

import "fmt"

// Goal is one pass criterion of a drill, with the expected and the observed result.
type Goal struct {
	Name string `json:"name"`
	Want string `json:"want"`
	Got  string `json:"got"`
	Met  bool   `json:"met"`
}

// adding is a function that adds one goal to the report.
type adding func(met bool, name, want, got string)

// judge compares what was seen with the goals.
func (r *Report) judge() {
	r.Goals = nil
	add := func(met bool, name, want, got string) { r.Goals = append(r.Goals, Goal{name, want, got, met}) }
	b := thresholdsFor(r.Drill)
	r.judgeRecovery(b, add)
	r.judgeAPI(b, add)
	if s := r.Service; s.Requests == 0 {
		add(false, "Service: outages", "none over 1 s", "nothing was measured")
	} else {
		add(s.Outage <= longestOutage, "Service: outages", "none over 1 s", longest(s.Outage))
		add(s.share() < failedShare, "Service: failed polls", "under 0.1 %",
			fmt.Sprintf("%d of %d, %.3f %%", s.Failed, s.Requests, 100*s.share()))
		add(s.FailedTwice == 0, "Service: failed with one retry", "none", count(s.FailedTwice))
	}
	w, c, o := r.Writes, r.Watch, r.Objects
	checked := func(met bool, unchecked, name, want, got string) {
		if unchecked != "" {
			met, got = false, "not checked: "+unchecked
		}
		add(met, name, want, got)
	}
	checked(len(w.Lost) == 0 && len(w.Stale) == 0, w.Unchecked, "acknowledged writes", r.kept(),
		fmt.Sprintf("%d acknowledged, %s lost, %s read back older", w.Acknowledged, count(len(w.Lost)), count(len(w.Stale))))
	checked(len(c.Missed) == 0, c.Unchecked, "events of a watch", "none missed", count(len(c.Missed))+" missed")
	checked(len(o.Lost) == 0 && len(o.Changed) == 0, o.Unchecked, "objects from before", "all there, unchanged",
		fmt.Sprintf("%d compared, %s lost, %s changed", o.Compared, count(len(o.Lost)), count(len(o.Changed))))
	if r.Failure != "" {
		add(false, r.Drill, "goes through", r.Failure)
	}
	r.Met = true
	for _, g := range r.Goals {
		r.Met = r.Met && g.Met
	}
}

// Missed returns the goals that were not met.
func (r *Report) Missed() []Goal {
	var out []Goal
	for _, g := range r.Goals {
		if !g.Met {
			out = append(out, g)
		}
	}
	return out
}

func longest(seconds float64) string {
	if seconds == 0 {
		return "none"
	}
	return fmt.Sprintf("longest %.3f s", seconds)
}

func count(n int) string {
	if n == 0 {
		return "none"
	}
	return fmt.Sprint(n)
}

// kept describes which acknowledged writes must survive.
func (r *Report) kept() string {
	switch r.Drill {
	case "restore":
		return "those from before the snapshot are there, and read as written"
	case "quorum-loss":
		return "all but those of the last second are there, and read as written"
	}
	return "all there, and read as written"
}

// judgeAPI compares what was seen of requests with what is wanted.
func (r *Report) judgeAPI(b thresholds, add adding) {
	if r.API.Requests == 0 {
		add(false, "API: outages", b.wanted(), "nothing was measured")
		return
	}
	if b.outage > 0 {
		add(r.API.Outage <= b.outage, "API: outages", b.wanted(), longest(r.API.Outage))
	}
	if b.each {
		add(r.API.share() < failedShare, "API: failed requests", "under 0.1 %",
			fmt.Sprintf("%d of %d, %.3f %%", r.API.Failed, r.API.Requests, 100*r.API.share()))
		add(r.API.FailedTwice == 0, "API: failed with one retry", "none", count(r.API.FailedTwice))
	}
}

// judgeRecovery compares how the cluster came back with what is wanted.
func (r *Report) judgeRecovery(b thresholds, add adding) {
	if !b.breaks {
		return
	}
	broken := r.Recovery
	if broken == nil {
		add(false, "recovery", "the cluster is broken, and comes back", "it was not broken")
		return
	}
	if b.outage > 0 {
		add(!broken.Unending && broken.Writes <= b.outage, "writes again",
			fmt.Sprintf("within %g s", b.outage), broken.DescribeWriteGap())
	} else {
		add(!broken.Unending, "writes again", "as soon as it is brought back", broken.DescribeWriteGap())
	}
	if b.moves > 0 {
		add(broken.Moved > 0 && broken.Moved <= b.moves, "pod runs elsewhere",
			fmt.Sprintf("within %g s", b.moves), after(broken.Moved))
	}
	add(broken.Whole > 0, "whole again", "by the end", broken.DescribeRecoveryTime())
	w := r.Writes
	if w.Unchecked == "" {
		add(len(w.Backwards) == 0, "revisions", "never go back", count(len(w.Backwards))+" went back"+r.Loss.ahead())
	}
	if b.anew && r.Watch.Unchecked == "" {
		got := "it went on where it stood"
		if r.Watch.Relists > 0 {
			got = "ended, and began anew from a list"
		}
		add(r.Watch.Relists > 0, "watch from before", "ends as expired (410), and begins anew from a list", got)
	}
}

// ahead tells from which revision to which the cluster has gone.
func (l *DataLoss) ahead() string {
	if l == nil || l.After == 0 {
		return ""
	}
	return fmt.Sprintf("; from %d to %d", l.Before, l.After)
}
