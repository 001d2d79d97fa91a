package preflight

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeflags"
	"github.com/slipway/slipway/internal/config/kubeversion"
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
	for _, part := range append([]*config.Cluster{c}, c.HeldBack()...) {
		fields, err := checkFields(part)
		if err != nil {
			return nil, err
		}
		found = append(found, slices.DeleteFunc(fields, func(f FlagFinding) bool {
			return part != c && (f.Warning || slices.Contains(found, f))
		})...)
	}
	return found, nil
}

// flagJudge judges the flags of one program.
type flagJudge struct {
	program  string
	releases []*kubeflags.Release
	now      int // index of the one that is to run
}

func (j *flagJudge) release() *kubeflags.Release { return j.releases[j.now] }

// of is the program with its version, for messages.
func (j *flagJudge) of() string { return j.program + " of " + j.name(j.now) }

func (j *flagJudge) name(i int) string {
	if j.program == "etcd" {
		return "release " + j.releases[i].Version
	}
	return "Kubernetes " + j.releases[i].Version
}

func refused(summary, format string, args ...any) []FlagFinding {
	return []FlagFinding{{Objection: config.Objection{Summary: summary, Detail: fmt.Sprintf(format, args...)}}}
}

func warned(format string, args ...any) []FlagFinding {
	return []FlagFinding{{Objection: config.Objection{Detail: fmt.Sprintf(format, args...)}, Warning: true}}
}

// flag judges a flag by its name.
func (j *flagJudge) flag(name string) []FlagFinding {
	said, known := j.release().Programs[j.program][name]
	has := func(r *kubeflags.Release) bool { return r.Has(j.program, name) }
	before, after := j.before(has), j.after(has)
	switch {
	case known && said == "" && j.leaves(has) == "":
		return nil
	case known && said == "":
		return warned("--%s of %s is about to go%s", name, j.of(), j.leaves(has))
	case known:
		return warned("--%s of %s is %s%s", name, j.of(), said, j.leaves(has))
	case before >= 0:
		word := ""
		if said := j.releases[before].Programs[j.program][name]; said != "" {
			word = " There it was " + said + "."
		}
		return refused("Removed flag", "%s has no flag --%s any more. That of %s had it. Remove it here, or write what has taken its place.%s", j.of(), name, j.name(before), word)
	case after >= 0:
		return refused("Flag of a later version", "%s has no flag --%s yet; that of %s does. Remove it here until then.", j.of(), name, j.name(after))
	}
	return refused("Unknown flag", "%s has no flag --%s.%s", j.of(), name, hclfile.Suggest(name, j.release().FlagNames(j.program)))
}

// gates judges the feature gates that the program's flags set.
func (j *flagJudge) gates(set map[string]string) (found []FlagFinding) {
	// A server that behaves like an older one has the stages of that one.
	emulates := set["emulated-version"] != "" || set["min-compatibility-version"] != ""
	for _, s := range kubeflags.ParseGates(set["feature-gates"]) {
		if j.program != "etcd" {
			s.Gate = strings.TrimPrefix(s.Gate, "kube:")
		}
		found = append(found, j.gate(s, emulates)...)
	}
	return found
}

func (j *flagJudge) gate(s kubeflags.GateSetting, emulates bool) []FlagFinding {
	gate, known := j.release().Gates[s.Gate]
	has := func(r *kubeflags.Release) bool { _, has := r.Gates[s.Gate]; return has }
	before, after, ahead := j.before(has), j.after(has), j.leaves(has)
	on, err := strconv.ParseBool(s.Value)
	if next := j.now + 1; next < len(j.releases) && err == nil {
		if g := j.releases[next].Gates[s.Gate]; g.Locked && g.On != on {
			ahead = fmt.Sprintf("; in %s it is %s", j.name(next), stage(g))
		}
	}
	switch {
	case !known && before >= 0:
		return refused("Removed feature gate", "%s has no feature gate %s any more. In %s it was %s. Remove it here.", j.of(), s.Gate, j.name(before), stage(j.releases[before].Gates[s.Gate]))
	case !known && after >= 0:
		return refused("Feature gate of a later version", "%s has no feature gate %s yet; that of %s does. Remove it here until then.", j.of(), s.Gate, j.name(after))
	case !known:
		return refused("Unknown feature gate", "%s has no feature gate %s.%s", j.of(), s.Gate, hclfile.Suggest(s.Gate, j.release().GateNames()))
	case err != nil:
		return refused("Bad feature gate", "%q is no value for the feature gate %s of %s: expected true or false.", s.Value, s.Gate, j.program)
	case gate.Locked && on != gate.On && !emulates:
		return refused("Locked feature gate", "%s cannot set the feature gate %s to %t: it is %s. Remove it here.", j.of(), s.Gate, on, stage(gate))
	case gate.Stage == "GA" || gate.Stage == "DEPRECATED": // both are how upstream warns
		return warned("feature gate %s of %s is %s, and will be removed in a future release%s", s.Gate, j.of(), stage(gate), ahead)
	case ahead != "":
		return warned("feature gate %s of %s is %s%s", s.Gate, j.of(), stage(gate), ahead)
	}
	return nil
}

// before is the newest release before the one that is to run which has something; -1 where none does.
func (j *flagJudge) before(has func(*kubeflags.Release) bool) int {
	for i := j.now - 1; i >= 0; i-- {
		if has(j.releases[i]) {
			return i
		}
	}
	return -1
}

// after is the oldest release after the one that is to run which has something; -1 where none does.
func (j *flagJudge) after(has func(*kubeflags.Release) bool) int {
	for i := j.now + 1; i < len(j.releases); i++ {
		if has(j.releases[i]) {
			return i
		}
	}
	return -1
}

// leaves returns a clause that says that the next release lacks the flag or gate, or "" if that release has it.
func (j *flagJudge) leaves(has func(*kubeflags.Release) bool) string {
	if next := j.now + 1; next < len(j.releases) && !has(j.releases[next]) {
		return "; " + j.name(next) + " does not have it any more"
	}
	return ""
}

// stage describes a gate's maturity and default, such as "beta and on by default".
func stage(g kubeflags.Gate) string {
	words := map[bool]string{true: "on", false: "off"}[g.On]
	switch g.Stage {
	case "ALPHA", "BETA":
		words = strings.ToLower(g.Stage) + " and " + words
	case "DEPRECATED":
		words = "deprecated and " + words
	default:
		words = g.Stage + " and " + words
	}
	if g.Locked {
		return words + " for good"
	}
	return words + " by default"
}

// releasesOf returns the known releases of program, oldest first, and the index of the one that the given Kubernetes
// version runs. The index is -1 if that release is unknown.
func releasesOf(program, kubernetes string) (all []*kubeflags.Release, now int, err error) {
	if program == "etcd" {
		r, err := kubeflags.Etcd(kubernetes)
		return []*kubeflags.Release{r}, 0, err
	}
	if all, err = kubeflags.Kubernetes(); err != nil {
		return nil, 0, err
	}
	now = slices.IndexFunc(all, func(r *kubeflags.Release) bool { return r.Version == kubeversion.MinorOf(kubernetes) })
	if now >= 0 { // messages name the version as the cluster file does
		running := *all[now]
		running.Version = kubernetes
		all[now] = &running
	}
	return all, now, nil
}

// checkFlagFiles refuses admission plugins that lack the configuration without which an API server does not start. It
// warns of static tokens.
func checkFlagFiles(c *config.Cluster) (found []FlagFinding) {
	const enable = "enable-admission-plugins"
	files := c.Files[layout.APIServer]
	admission, declared := files[flagfile.Admission]
	isUnknown := declared && admission.File.Content == nil // only the control planes have it
	if plugin := flagfile.Unconfigured(c.Flags[layout.APIServer][enable], admission.File.Content); plugin != "" &&
		!isUnknown {
		found = append(found, FlagFinding{Objection: config.Objection{
			At: c.Places.Flags[layout.APIServer][enable], Summary: "Admission plugin without configuration",
			Detail: fmt.Sprintf("An API server does not start with %s unless an AdmissionConfiguration has settings for it. "+
				`Name such a file in this block: files = { %s = "admission.yaml" }`, plugin, flagfile.Admission),
		}})
	}
	if f, ok := files[flagfile.Tokens]; ok {
		found = append(found, FlagFinding{Warning: true, Objection: config.Objection{
			At: f.At, Detail: "the tokens of token-auth-file never expire, and the CIS benchmark forbids them",
		}})
	}
	return found
}
