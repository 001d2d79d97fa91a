package preflight

import (
	"maps"
	"slices"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeflags"
)

// FlagFinding is an error or a warning about one component flag or feature gate, with its position in the cluster
// file.
type FlagFinding struct {
	config.Objection
	Warning bool
}

// RefusedFlags returns the findings of [CheckFlags] that are errors: flags that would disable a protection, and
// flags and feature gates with which a component of c's version would not start.
func RefusedFlags(c *config.Cluster) (out []config.Objection, err error) {
	found, err := CheckFlags(c)
	for _, f := range found {
		if !f.Warning {
			out = append(out, f.Objection)
		}
	}
	return out, err
}

// CheckFlags checks the component flags, configuration fields and feature gates of c. It reports those that disable a protection, and
// those that are unknown, removed or deprecated in c's Kubernetes version. It returns an error only if the built-in
// lists of flags cannot be read.
func CheckFlags(c *config.Cluster) (found []FlagFinding, err error) {
	found = checkFlagFiles(c)
	for _, program := range slices.Sorted(maps.Keys(c.Flags)) {
		set := maps.Clone(c.Flags[program])
		for _, flag := range slices.Sorted(maps.Keys(set)) {
			if refusal := kubeflags.Refusal(program, flag, set[flag]); refusal != "" {
				found = append(found, FlagFinding{Objection: config.Objection{At: c.Places.Flags[program][flag], Summary: "Protected flag", Detail: refusal}})
				delete(set, flag)
			} else if caution := kubeflags.Warning(program, flag, set[flag]); caution != "" {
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
	fields, err := checkFields(c)
	return append(found, fields...), err
}
