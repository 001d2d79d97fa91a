package diagnose

import (
	"slices"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
)

// Status returns the report of slipway status: the tables of e.Status, which must not be nil, with the verdict and the
// problems. These are the findings that it always lists, and the causes that count for the verdict and that none of them covers.
func Status(e *Evidence) *status.Status {
	d, all := judge(e)
	summaries, settling := summarize(e)
	listed := slices.Concat(slices.DeleteFunc(slices.Clone(all), func(f *finding) bool { return !f.listed }), summaries)
	s := *e.Status
	s.Health, s.Settling = d.Health, settling
	consequences := consequencesByRoot(all)
	for _, f := range slices.Concat(all, summaries) {
		counts := f.cause == nil && !f.intended && (len(consequences[f]) > 0 || (!f.harmless && !f.advisory))
		covers := func(l *finding) bool {
			return l.Node == f.Node && (l.What == f.What || (l.Node != "" && !l.Warning))
		}
		if f.listed {
			s.Problems = append(s.Problems, f.Problem)
		} else if counts && !slices.ContainsFunc(listed, covers) {
			shown := merge(nil, f, consequences[f])[0]
			s.Problems = append(s.Problems, check.Problem{
				Node: sanitize.Line(f.Node), What: shown.What, Evidence: shown.Evidence, Remedy: shown.Remedy, Warning: shown.Warning,
			})
		}
	}
	return &s
}

// Etcd returns the verdict about a cluster of which only these problems of etcd are known.
func Etcd(problems []check.Problem) status.Health {
	return Cluster(&Evidence{Brief: true, Status: new(status.Status), Survey: Survey{Etcd: problems}}).Health
}

// checkSurvey runs the checks that need the cluster's declaration. Most find symptoms, whose causes other checks find.
func checkSurvey(e *Evidence) (out []*finding) {
	if e.Status == nil {
		return nil
	}
	checks := []func(*Evidence) []*finding{
		checkOperations, checkEtcd, checkComponents, checkSharedAddress, checkVolumeDisks, checkBackups, checkErrors,
	}
	if e.hasObjects() {
		checks = append(checks, checkJoined, checkLeftBehind, checkNodeAddresses, checkMachineLoss, checkPodStarts, checkMTU,
			checkPolicies, checkRouters, checkConnectivity, checkTests, checkNodeSummary, checkCharts)
	}
	return runListed(e, checks)
}

// runListed runs checks whose findings status always lists. It leaves out what is found of a machine that is out on purpose.
func runListed(e *Evidence, checks []func(*Evidence) []*finding) (out []*finding) {
	for _, more := range checks {
		for _, f := range more(e) {
			if f.listed = true; !isOutOnPurpose(e, f.Node) {
				out = append(out, f)
			}
		}
	}
	return out
}

// adopt returns a problem that a shared check has found, as a finding about p. Its warnings name risks.
func adopt(problem check.Problem, p part) *finding {
	return &finding{Problem: problem, part: p, advisory: problem.Warning}
}

func checkErrors(e *Evidence) (out []*finding) {
	for _, err := range e.Survey.Errors {
		out = append(out, err.finding(symptom.of("")))
	}
	return out
}

func checkBackups(e *Evidence) (out []*finding) {
	if e.Survey.Backups == nil {
		return nil
	}
	for _, p := range e.Survey.Backups.Problems(e.Survey.Remedies.Repair("puts it there and starts it")) {
		out = append(out, adopt(p, symptom.of("")))
	}
	return out
}

func checkCharts(e *Evidence) (out []*finding) {
	if err := e.Survey.UnreadCharts; err != nil {
		out = append(out, advice(symptom.of(""), "the state of the charts is not known").seen(err.Message))
	}
	for _, c := range e.Status.Charts {
		if !c.IsDeployed() {
			out = append(out, advice(symptom.of(""), "chart %s is %s", c.Release, c.Status).
				fix("`slipway apply` tries again, and says why it fails"))
		}
	}
	return out
}
