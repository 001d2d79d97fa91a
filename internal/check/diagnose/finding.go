package diagnose

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check/status"
)

// weight is how much a finding says by itself.
type weight int

const (
	failure weight = iota
	warning        // becomes a failure if it explains one
	suspect        // is normal, and shown only if nothing else explains a failure
)

// settling is how long Kubernetes may take to do something before that is a finding.
const settling = 30 * time.Second

// finding is one thing that is wrong, before it is known whether it is a cause or a consequence.
type finding struct {
	weight
	part     part
	node     string
	what     string
	evidence []string
	remedy   string
	needs    []part    // beside those that its kind always needs
	due      time.Time // before this, it may well pass by itself
	cause    *finding
}

// about begins a finding.
func (w weight) about(p part, format string, args ...any) *finding {
	f := &finding{weight: w, part: p, what: fmt.Sprintf(format, args...)}
	if p.kind.perNode() {
		f.node = p.name
	}
	return f
}

// seen adds evidence, without the lines that are empty.
func (f *finding) seen(lines ...string) *finding {
	f.evidence = slices.DeleteFunc(append(f.evidence, lines...), func(line string) bool { return line == "" })
	return f
}

func (f *finding) fix(format string, args ...any) *finding {
	f.remedy = fmt.Sprintf(format, args...)
	return f
}

// maybeFrom names more parts whose failure would explain it.
func (f *finding) maybeFrom(parts ...part) *finding {
	f.needs = append(f.needs, parts...)
	return f
}

// since holds it back until it has lasted for settling.
func (f *finding) since(t time.Time) *finding {
	f.due = t.Add(settling)
	return f
}

// labelled is "" if text is.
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
			return append(path, status.Step{Name: s.name, Failed: sanitize.Line(f.what)}), []*finding{f}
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

// word is a name that a machine has chosen, fit for a command that people paste.
func word(name string) string {
	if plainWord.MatchString(name) {
		return name
	}
	return "NAME"
}
