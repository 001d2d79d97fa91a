package diagnose

import (
	"slices"

	"github.com/slipway/slipway/internal/check"
)

// checkAway finds the machines that are out for maintenance. That explains their silence and their cordons.
func checkAway(e *Evidence) (out []*finding) {
	if e.Status == nil {
		return nil
	}
	for _, p := range e.Status.Problems {
		if p.Topic != check.TopicAway {
			continue
		}
		for _, k := range []kind{hardware, cordon} {
			f := failure(k.of(p.Node), "the machine %s", p.What).seen(p.Evidence...).fix("%s", p.Remedy)
			f.Node, f.Warning, f.intended = p.Node, p.Warning, p.Warning
			out = append(out, f)
		}
	}
	return out
}

// isAway reports whether the named machine is out for maintenance.
func isAway(e *Evidence, name string) bool {
	return e.Status != nil && slices.ContainsFunc(e.Status.Problems, func(p check.Problem) bool {
		return p.Topic == check.TopicAway && p.Node == name
	})
}
