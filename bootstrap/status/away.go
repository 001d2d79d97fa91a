package status

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/maintenance"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
)

// absences are the marks of the machines that are out for maintenance, by name.
type absences map[string]maintenance.Absence

// readAbsences reads the marks, and sets [status.Node.Away] in s. A record that cannot be read is a problem of s.
func readAbsences(ctx context.Context, client *kube.Client, s *status.Status) absences {
	r, err := maintenance.Read(ctx, client)
	if err != nil {
		s.Problems = append(s.Problems, fromError(err))
	}
	for i, n := range s.Nodes {
		_, s.Nodes[i].Away = r.Away[n.Name]
	}
	return r.Away
}

// leaveOut returns a copy of o without the Nodes that are away.
func (all absences) leaveOut(o *kube.Overview) *kube.Overview {
	present := *o
	present.Nodes.Items = slices.DeleteFunc(slices.Clone(o.Nodes.Items), func(n corev1.Node) bool {
		_, away := all[n.Name]
		return away
	})
	return &present
}

// report replaces the problems of each machine that is away by one that says so. That is only a warning, unless the
// machine is stopped, or slipway maintain has left it out and does not run any more. Call it when s has all other
// problems and its operation.
func (all absences) report(f *fleet.Fleet, s *status.Status) {
	for _, n := range s.Nodes {
		if !n.Away {
			continue
		}
		s.Problems = slices.DeleteFunc(s.Problems, func(p check.Problem) bool {
			return p.Node == n.Name && p.Topic != check.TopicCertificates
		})
		a := all[n.Name]
		in := maintenance.Record{Away: all}.EndCommand(f, n.Name)
		p := check.Problem{
			Topic: check.TopicAway, Node: n.Name, What: "is " + a.String(), Warning: true,
			Remedy: "when the work is done: " + in,
		}
		switch {
		case a.Stopped:
			p.Warning, p.Remedy = false, "it takes no pods until "+in
		case a.Manual:
		case strings.HasPrefix(s.Operation, "slipway maintain "):
			p.Remedy = "slipway maintain brings it back"
		default:
			p.Warning, p.Evidence = false, []string{"slipway maintain has failed there, or was interrupted"}
			p.Remedy = "run the same slipway maintain again. To give that up: " + in
		}
		s.Problems = append(s.Problems, p)
	}
}
