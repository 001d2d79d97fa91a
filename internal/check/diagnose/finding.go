package diagnose

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
)

// finding is a problem with its place in the graph of causes. [link] decides whether it is a cause or a consequence.
type finding struct {
	check.Problem
	harmless bool      // only with Warning: the state is normal; see [suspect]
	advisory bool      // only with Warning: it names a risk, and does not put the cluster's health in doubt
	intended bool      // only with Warning: it stays a warning, whatever it explains
	specific bool      // its own text and remedy are better than a guess, so no suspect is its cause
	part     part      // what the problem is about
	needs    []part    // possible causes, beside those of [part.needs]
	due      time.Time // the finding is dropped before this time, since the problem may pass by itself
	cause    *finding  // nil for a root cause
}

// failure returns a finding that p does not work.
func failure(p part, format string, args ...any) *finding {
	f := &finding{Problem: check.Problem{What: fmt.Sprintf(format, args...)}, part: p}
	if p.kind.perNode() {
		f.Node = p.name
	}
	return f
}

// warning returns a finding that is reported as a warning, or as a failure if it explains one.
func warning(p part, format string, args ...any) *finding {
	f := failure(p, format, args...)
	f.Warning = true
	return f
}

// advice is like [warning], for something that makes no request fail, such as a cordon or a slow disk.
func advice(p part, format string, args ...any) *finding {
	f := warning(p, format, args...)
	f.advisory = true
	return f
}

// suspect returns a finding about something normal, such as a taint. It is reported only if nothing else explains a
// failure.
func suspect(p part, format string, args ...any) *finding {
	f := warning(p, format, args...)
	f.harmless = true
	return f
}

// seen adds evidence, without the lines that are empty.
func (f *finding) seen(lines ...string) *finding {
	f.Evidence = slices.DeleteFunc(append(f.Evidence, lines...), func(line string) bool { return line == "" })
	return f
}

// fix sets the remedy.
func (f *finding) fix(format string, args ...any) *finding {
	f.Remedy = fmt.Sprintf(format, args...)
	return f
}

// maybeFrom adds parts whose failure would explain f.
func (f *finding) maybeFrom(parts ...part) *finding {
	f.needs = append(f.needs, parts...)
	return f
}

// since suppresses f until the problem, which began at t, has lasted for [check.GracePeriod].
func (f *finding) since(t time.Time) *finding {
	f.due = t.Add(check.GracePeriod)
	return f
}

// headline returns what is wrong, after the name of the node if there is one.
func (f *finding) headline() string { return strings.TrimPrefix(f.Node+": "+f.What, ": ") }

// labelled returns "label: text", or "" if text is empty.
func labelled(label, text string) string {
	if text == "" {
		return ""
	}
	return label + ": " + text
}

// step is one thing that must hold for an object to work. Its check may rely on the steps before it.
type step struct {
	name  string
	check func() *finding
}

// follow goes to the first step that fails. It returns that finding, or none.
func follow(steps []step) (path []status.Step, found []*finding) {
	for _, s := range steps {
		if f := s.check(); f != nil {
			return append(path, status.Step{Name: s.name, Failed: sanitize.Line(f.What)}), []*finding{f}
		}
		path = append(path, status.Step{Name: s.name})
	}
	return path, nil
}

// followAll follows the steps of each item.
func followAll[T any](e *Evidence, items []T, steps func(*Evidence, *T) []step) (out []*finding) {
	for i := range items {
		_, found := follow(steps(e, &items[i]))
		out = append(out, found...)
	}
	return out
}

var plainWord = regexp.MustCompile(`^[\w/][\w./:-]*$`)

// word returns name if it is safe in a shell command that the user may paste, and otherwise "NAME".
func word(name string) string {
	if plainWord.MatchString(name) {
		return name
	}
	return "NAME"
}
