package kubeadm

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/kubeadm/effective"
)

// Finding is a setting of the kubeadm cluster that a takeover changes or cannot support. It is a refusal, a loss that
// the operator can accept, or else a note.
type Finding struct {
	What    string
	Remedy  string   // what the user must do; "" for nothing
	Refused bool     // the setting prevents the takeover
	Loss    string   // the name by which the operator accepts that the setting ends; "" for refusals and notes
	Nodes   []string // the nodes that have the setting; nil if it is the cluster's
}

// String returns f as one line without control characters.
func (f Finding) String() string {
	text := f.What
	if len(f.Nodes) > 0 {
		shown := sanitize.Lines(f.Nodes, 5)
		nodes := strings.Join(shown, ", ")
		if more := len(f.Nodes) - len(shown); more > 0 {
			nodes += fmt.Sprintf(" and %d more", more)
		}
		text = nodes + ": " + text
	}
	if f.Remedy != "" {
		text += " (" + f.Remedy + ")"
	}
	if f.Loss != "" {
		text = f.Loss + ": " + text
	}
	return sanitize.Line(text)
}

func (r *reading) refuse(remedy, what string, args ...any) {
	r.add("", Finding{What: fmt.Sprintf(what, args...), Remedy: remedy, Refused: true})
}

func (r *reading) tell(what string, args ...any) { r.tellOf("", what, args...) }

func (r *reading) tellOf(node, what string, args ...any) {
	r.add(node, Finding{What: fmt.Sprintf(what, args...)})
}

var notInName = regexp.MustCompile(`[^A-Za-z0-9._:/-]+`)

// lose records that the cluster file does not keep the setting with that name. node is "" for a setting of the cluster.
func (r *reading) lose(node, name, remedy, what string, args ...any) {
	name = notInName.ReplaceAllString(name[:min(len(name), 200)], "_")
	r.add(node, Finding{Loss: name, What: fmt.Sprintf(what, args...), Remedy: remedy})
}

// add records f for node. Equal findings of several nodes become one.
func (r *reading) add(node string, f Finding) {
	key := f.String()
	i, seen := r.index[key]
	if !seen {
		i, r.index[key] = len(r.findings), len(r.findings)
		r.findings = append(r.findings, f)
	}
	if node != "" && !slices.Contains(r.findings[i].Nodes, node) {
		r.findings[i].Nodes = append(r.findings[i].Nodes, node)
	}
}

// Refused returns an error that lists the refusals among findings, or nil if there are none.
func Refused(findings []Finding) error {
	var refused []string
	for _, f := range findings {
		if f.Refused {
			refused = append(refused, f.String())
		}
	}
	if len(refused) == 0 {
		return nil
	}
	return exit.Errorf(exit.Machine, "the cluster cannot be taken over as it is:\n- %s", strings.Join(refused, "\n- "))
}

// Unaccepted returns an error that lists the losses among findings whose names are not in accepted, or nil if there are
// none.
func Unaccepted(findings []Finding, accepted []string) error {
	var lost []string
	for _, f := range findings {
		if f.Loss != "" && !slices.Contains(accepted, f.Loss) {
			lost = append(lost, f.String())
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return exit.New(exit.Input, "the takeover would end these settings of the cluster:\n- "+strings.Join(lost, "\n- "),
		"`slipway export --kubeconfig FILE` writes all settings that can be kept. To go on without these, "+
			"put this line into the cluster block: "+AcceptLine(findings))
}

// AcceptLine returns the attribute of the cluster block that accepts all losses among findings, or "" if there are none.
func AcceptLine(findings []Finding) string {
	names := map[string]bool{}
	for _, f := range findings {
		if f.Loss != "" {
			names[`"`+f.Loss+`"`] = true
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "accept_losses = [" + strings.Join(slices.Sorted(maps.Keys(names)), ", ") + "]"
}

// secretText matches a URL with a login or a query, and names under which programs keep credentials.
var secretText = regexp.MustCompile(
	`://[^/]*@|://\S*\?|(?i)(passw(or)?d|secret|token|[._-]key|\.auth|\.env|\.args)("|=|$)|(?i:\.headers?\b|url-?header)`)

// mayBeSecret reports whether the value of the named setting must stay out of the cluster file and of messages.
func mayBeSecret(name string, value any) bool {
	switch value.(type) {
	case bool, int64:
		return false
	}
	return secretText.MatchString(name) || secretText.MatchString(effective.Format(value))
}

// show returns the value of the named setting for a message.
func show(name string, value any) string {
	switch {
	case value == nil:
		return "not set"
	case mayBeSecret(name, value):
		return "a value that may be secret"
	}
	return effective.Format(value)
}
