package ui

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/ui/look"
)

// Failure is one error as shown, and its JSON form.
type Failure struct {
	Error  string `json:"error"`
	Node   string `json:"node,omitempty"`
	Remedy string `json:"remedy,omitempty"`
}

// Errors may tell more of themselves, found with errors.As.
type (
	remedied interface{ Remedy() string }
	// diagnosed is an error that shows the lines of the user's file that it is about.
	diagnosed interface {
		error
		Format(w io.Writer, color bool) error
	}
)

// Error shows err on stderr: joined errors one by one, sorted by node; as JSON one line each.
// An error that formats itself, as those about the user's file do, is left to it, and so is one
// with a JSON form of its own.
func (o *Output) Error(err error) {
	failures := Failures(err)
	if inFile, is := errors.AsType[*hclfile.Error](err); is && len(failures) == 1 {
		err = inFile.Completed(o.Call)
	}
	actions := make([]remedy.Actions, len(failures))
	for i, f := range failures {
		if o.AdaptRemedy != nil {
			f.Remedy = o.AdaptRemedy(f.Remedy)
		}
		failures[i].Error = o.Call.Text(o.hide(f.Error))
		failures[i].Remedy, actions[i] = o.Call.Parse(f.Remedy)
	}
	// Failing to write is ignored: stderr is gone, and with it the only place to say so.
	if o.format == JSON {
		enc := json.NewEncoder(o.err.W)
		enc.SetEscapeHTML(false)
		var own json.Marshaler
		if errors.As(err, &own) && len(failures) == 1 {
			_ = enc.Encode(own)
			return
		}
		for i, f := range failures {
			_ = enc.Encode(struct {
				Failure
				remedy.Actions
			}{f, actions[i]})
		}
		return
	}
	var d diagnosed
	if errors.As(err, &d) && len(failures) == 1 {
		_ = d.Format(look.NewSafeWriter(o.err.W), o.err.Color)
		return
	}
	_, _ = io.WriteString(look.NewSafeWriter(o.err.W), failureText(o.err, failures))
}

// Failures lists the errors joined in err, without repetitions, sorted by node and text.
func Failures(err error) []Failure {
	var out []Failure
	for _, leaf := range leaves(err, "") {
		if !slices.Contains(out, leaf) {
			out = append(out, leaf)
		}
	}
	slices.SortStableFunc(out, func(a, b Failure) int {
		return cmp.Or(cmp.Compare(a.subject(), b.subject()), cmp.Compare(a.Error, b.Error))
	})
	return out
}

// subject is the node, or what the text begins with: by the house's rule, what it is about.
func (f Failure) subject() string {
	first, _, _ := strings.Cut(f.Error, " ")
	return cmp.Or(f.Node, strings.TrimSuffix(first, ":"))
}

// leaves takes joined errors apart. What was wrapped around a join is put before each of its parts.
func leaves(err error, prefix string) []Failure {
	remedy := ""
	for e := err; e != nil; e = errors.Unwrap(e) {
		if r, ok := e.(remedied); ok { // of the whole, where a part has none of its own
			remedy = cmp.Or(remedy, r.Remedy())
		}
		join, ok := e.(interface{ Unwrap() []error })
		if !ok || e.Error() != errors.Join(join.Unwrap()...).Error() {
			continue
		}
		around, ok := strings.CutSuffix(err.Error(), e.Error())
		if !ok {
			break // the wrapper says it in its own words
		}
		var out []Failure
		for _, part := range join.Unwrap() {
			out = append(out, leaves(part, prefix+around)...)
		}
		for i := range out {
			out[i].Remedy = cmp.Or(out[i].Remedy, remedy)
		}
		return out
	}
	return []Failure{{Error: prefix + err.Error(), Node: exit.Node(err), Remedy: exit.Remedy(err)}}
}

func failureText(s look.Stream, failures []Failure) string {
	if len(failures) == 1 {
		return s.Bad.Render("Error: ") + failureBody(s, failures[0], "  ") + "\n"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n", s.Bad.Render(fmt.Sprintf("Error: %d things failed", len(failures))))
	for _, f := range failures {
		fmt.Fprintf(&b, "\n%s %s\n", s.Bad.Render(s.Fail), failureBody(s, f, "  "))
	}
	return b.String()
}

// wrap breaks long lines between words. It leaves lines whole that are indented by four spaces, since users paste them.
func wrap(text string, width int) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if !strings.HasPrefix(line, "    ") {
			lines[i] = look.Wrap(line, width)
		}
	}
	return strings.Join(lines, "\n")
}

// failureBody is the error led by its node, then its remedy, later lines indented.
func failureBody(s look.Stream, f Failure, margin string) string {
	text := look.Clean(f.Error)
	if f.Node != "" && !strings.HasPrefix(text, f.Node) {
		text = f.Node + ": " + text
	}
	if s.Terminal != nil {
		width, _ := s.Size()
		text = wrap(text, max(20, width-9))
	}
	if f.Remedy != "" { // it is not wrapped, because users paste its commands
		text += "\n" + s.Accent.Render(s.To) + " " + strings.ReplaceAll(look.Clean(f.Remedy), "\n", "\n  ")
	}
	return strings.ReplaceAll(text, "\n", "\n"+margin)
}
