package preflight

import (
	"maps"
	"slices"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeflags"
)

// FlagFinding is something about one flag of the file, or about one feature gate in its value.
type FlagFinding struct {
	config.Objection
	Warning bool
}

// RefusedFlags are objections to flags that would take away a protection, and to flags and feature gates that c's version does not know: no program would
// start with those.
func RefusedFlags(c *config.Cluster) (out []config.Objection, err error) {
	found, err := JudgeFlags(c)
	for _, f := range found {
		if !f.Warning {
			out = append(out, f.Objection)
		}
	}
	return out, err
}

// JudgeFlags looks for flags of c that would take away a protection, and compares the others with those that the programs of its version take.
func JudgeFlags(c *config.Cluster) (found []FlagFinding, err error) {
	for _, program := range slices.Sorted(maps.Keys(c.Flags)) {
		set := maps.Clone(c.Flags[program])
		for _, flag := range slices.Sorted(maps.Keys(set)) {
			if refusal := kubeflags.Refusal(program, flag, set[flag]); refusal != "" {
				found = append(found, FlagFinding{Objection: config.Objection{At: c.Places.Flags[program][flag], Summary: "Protected flag", Detail: refusal}})
				delete(set, flag)
			} else if caution := kubeflags.Caution(program, flag, set[flag]); caution != "" {
				found = append(found, FlagFinding{Objection: config.Objection{At: c.Places.Flags[program][flag], Detail: caution}, Warning: true})
			}
		}
		j := flagJudge{program: program}
		if j.releases, j.now, err = releasesOf(program, c.Kubernetes); err != nil {
			return nil, err
		}
		if j.now < 0 {
			found = append(found, warned("the flags of %s are not checked: which ones it takes in Kubernetes %s is not known to this slipway", program, c.Kubernetes)...)
			continue
		}
		for _, flag := range slices.Sorted(maps.Keys(set)) {
			of := j.flag(flag)
			if flag == "feature-gates" {
				of = append(of, j.gates(set)...)
			}
			for _, f := range of {
				f.At = c.Places.Flags[program][flag]
				found = append(found, f)
			}
		}
	}
	return found, nil
}
