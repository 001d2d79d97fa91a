package diagnose

import (
	"cmp"
	"slices"

	"github.com/slipway/slipway/internal/base/redact"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check/status"
)

const (
	mostEvidence     = 8  // lines of a finding
	mostCandidates   = 16 // causes that are considered in one part
	mostConsequences = 1000
)

// Cluster runs all checks on the evidence, and returns the root causes of the problems of the whole cluster.
func Cluster(e *Evidence) *status.Diagnosis {
	all, settling := runChecks(e)
	link(all)
	d := report(e, all)
	d.Settling = sanitize.Lines(unique(settling), mostConsequences)
	return d
}

// runChecks runs every check. Of two findings about one part, the earlier is the cause. Of the findings that are not
// due yet, it returns only the headlines.
func runChecks(e *Evidence) (all []*finding, settling []string) {
	all = append(checkAway(e), checkAddresses(e)...)
	for i := range e.Machines {
		all = append(all, checkMachine(e, &e.Machines[i])...)
	}
	for _, more := range []func(*Evidence) []*finding{
		checkControlPlane, checkObjectDrift, checkAddedFields, checkNodes, checkDaemons,
		checkWebhooks, checkAPIServices, checkGuardedDNS, checkEgress, checkControllers,
		checkSubnetLeases, checkPodAddresses, checkRejectedPods, checkPods, checkClaims, checkServices, checkNamespaces, checkUpgrade,
		checkPodSecurity, checkStatus, checkAutoscalers, checkJobs,
	} {
		all = append(all, more(e)...)
	}
	for _, f := range all {
		if e.age(f.due) < 0 && !f.harmless {
			settling = append(settling, f.headline())
		}
	}
	return slices.DeleteFunc(all, func(f *finding) bool { return e.age(f.due) < 0 }), settling
}

// link gives each finding its cause, if there is one: the nearest among the parts that it needs.
func link(all []*finding) {
	byPart := map[part][]*finding{}
	for _, f := range all {
		for _, p := range []part{f.part, f.part.kind.of(anyOne)} {
			if p.kind < symptom && len(byPart[p]) < mostCandidates {
				byPart[p] = append(byPart[p], f)
			}
		}
	}
	for _, f := range all {
		if f.Warning {
			continue
		}
		same := byPart[f.part]
		if i := slices.Index(same, f); i >= 0 {
			same = same[:i]
		}
		candidates := slices.Clone(same)
		queue, seen := slices.Concat(f.needs, f.part.needs()), map[part]bool{f.part: true}
		for ; len(queue) > 0; queue = queue[1:] {
			if p := queue[0]; !seen[p] {
				seen[p], candidates, queue = true, append(candidates, byPart[p]...), append(queue, p.needs()...)
			}
		}
		candidates = slices.DeleteFunc(candidates, func(c *finding) bool { return c.root() == f || f.specific && c.harmless })
		if len(candidates) > 0 {
			f.cause = candidates[max(0, slices.IndexFunc(candidates, func(c *finding) bool { return !c.harmless }))]
		}
	}
}

func (f *finding) root() *finding {
	for f.cause != nil {
		f = f.cause
	}
	return f
}

// report lists the roots among the findings. Those that say the same of several nodes become one.
func report(e *Evidence, all []*finding) *status.Diagnosis {
	slices.SortStableFunc(all, func(a, b *finding) int { return cmp.Compare(a.part.kind, b.part.kind) })
	addOutliers(e, all)
	consequences := map[*finding][]*finding{}
	for _, f := range all {
		if f.cause != nil {
			consequences[f.root()] = append(consequences[f.root()], f)
		}
	}
	var failures, warnings []status.Finding
	uncertain := false
	for _, f := range all {
		switch {
		case f.cause != nil:
		case f.intended:
			warnings = merge(warnings, f, consequences[f])
		case !f.Warning || len(consequences[f]) > 0:
			failures = merge(failures, f, consequences[f])
		case !f.harmless:
			warnings, uncertain = merge(warnings, f, nil), uncertain || !f.advisory
		}
	}
	d := &status.Diagnosis{
		Subject: e.Name, Time: e.Now, Health: status.Healthy,
		Findings: append(append([]status.Finding{}, failures...), warnings...), Unchecked: sanitize.Lines(e.Unchecked, len(e.Unchecked)),
	}
	switch {
	case e.NoAPI != "":
		d.Health = status.Down
	case len(failures) > 0:
		d.Health = status.Degraded
	case uncertain:
		d.Health = status.Uncertain
	}
	return d
}

func merge(shown []status.Finding, f *finding, consequences []*finding) []status.Finding {
	what, remedy := sanitize.Line(f.What), sanitize.Line(f.Remedy)
	i := slices.IndexFunc(shown, func(s status.Finding) bool { return s.What == what && s.Remedy == remedy })
	if i < 0 {
		evidence := f.Evidence
		if j := slices.IndexFunc(consequences, func(c *finding) bool { return c.cause == f }); j >= 0 && f.Warning {
			evidence = slices.Concat(evidence, consequences[j].Evidence) // it shows whether f is really to blame
		}
		i, shown = len(shown), append(shown, status.Finding{
			Warning: f.intended || f.Warning && len(consequences) == 0, What: what, Remedy: remedy, Evidence: sanitize.Lines(unique(evidence), mostEvidence),
		})
	}
	s := &shown[i]
	for j, line := range s.Evidence { // findings are pasted into chats and tickets
		s.Evidence[j] = redact.LikelySecrets(line)
	}
	if name := sanitize.Line(f.Node); name != "" && !slices.Contains(s.Nodes, name) {
		s.Nodes = append(s.Nodes, name)
	}
	for _, c := range consequences[:min(len(consequences), mostConsequences)] {
		if line := sanitize.Line(c.headline()); line != what && !slices.Contains(s.Consequences, line) {
			s.Consequences = append(s.Consequences, line)
		}
	}
	return shown
}

// unique returns the lines without repetitions, in their order.
func unique(lines []string) (out []string) {
	seen := map[string]bool{}
	for _, line := range lines {
		if !seen[line] {
			seen[line], out = true, append(out, line)
		}
	}
	return out
}
