package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/migrate"
)

// FlawError says that a stored declaration cannot be used as it is. A command that only needs the cluster's data or
// keys goes on with Rest.
type FlawError struct {
	// Rest is the cluster without the flawed settings. It is nil if the text is beyond repair, or if a flaw is in a
	// setting for which no default can stand in.
	Rest    *Cluster
	leftOut []string // ranges of lines
	err     error
}

func (e *FlawError) Error() string { return e.err.Error() }

func (e *FlawError) Unwrap() error { return e.err }

// Warning returns the flaw, and what [FlawError.Rest] lacks.
func (e *FlawError) Warning() string {
	if e.Rest == nil {
		return e.Error() + ". It is ignored"
	}
	return e.Error() + ". It is read without " + strings.Join(sanitize.Abbreviate(e.leftOut, mostProblems), ", ")
}

// OpenStored is [ReadStored] for a declaration that any version of Slipway has stored. The error is a [*FlawError],
// unless the text is of an unsupported version of Kubernetes and opts names no other.
func OpenStored(name string, text []byte, opts LoadOptions) (*Cluster, error) {
	text = migrate.Declaration(text)
	c, err := ReadStored(name, text, opts)
	if err == nil {
		return c, nil
	}
	flaw := &FlawError{err: err}
	if len(text) > maxStored {
		return nil, flaw
	}
	lines := strings.Split(string(text), "\n")
	for range salvagePasses {
		text = []byte(strings.Join(lines, "\n"))
		r := hclfile.NewData(name, text, Schema())
		assemble(r, name, opts.ofData())
		diags := r.Diagnostics()
		if opts.Kubernetes == "" && slices.ContainsFunc(diags, isUnsupportedVersion) {
			return nil, err
		}
		if !diags.HasErrors() {
			flaw.Rest, _ = ReadStored(name, text, opts) // nil if that has more objections
			break
		}
		if !flaw.leaveOut(lines, diags) {
			break
		}
	}
	return nil, flaw
}

// salvagePasses limits how often the text is read. A setting that is left out may take its block along in the next pass.
const salvagePasses = 5

func isUnsupportedVersion(d *hcl.Diagnostic) bool {
	what, _ := d.Extra.(hclfile.Headline)
	return strings.HasPrefix(string(what), string(unsupported))
}

// essential matches the settings that the cluster's data depends on.
var essential = regexp.MustCompile(`^(cluster|load_balancer|network) |^  (kubernetes|endpoint|data_directory|plugin|pods|services|proxy|dns|files) +=|` +
	`^ +encryption-provider-config +=`)

// leaveOut empties the lines of each setting that diags object to. It returns false if one is essential.
func (e *FlawError) leaveOut(lines []string, diags hcl.Diagnostics) bool {
	for _, d := range diags {
		first := hclfile.Subject(d).Start.Line
		if first < 1 || first > len(lines) || lines[first-1] == "" {
			continue
		}
		setting := settingAt(lines[first-1:])
		if slices.ContainsFunc(setting, essential.MatchString) {
			return false
		}
		clear(setting)
		if len(setting) == 1 {
			e.leftOut = append(e.leftOut, fmt.Sprintf("line %d", first))
		} else {
			e.leftOut = append(e.leftOut, fmt.Sprintf("lines %d to %d", first, first+len(setting)-1))
		}
	}
	return true
}

// settingAt returns the lines of the attribute or block that lines begin with. It goes by the indentation that [Write]
// makes, because the text may not parse.
func settingAt(lines []string) []string {
	indent := lines[0][:len(lines[0])-len(strings.TrimLeft(lines[0], " "))]
	end := 1
	for i := 1; i < len(lines); i++ {
		switch {
		case lines[i] == "":
		case strings.HasPrefix(lines[i], indent+" "):
			end = i + 1
		case strings.HasPrefix(lines[i], indent+"}"):
			return lines[:i+1]
		default:
			return lines[:end]
		}
	}
	return lines[:end]
}
