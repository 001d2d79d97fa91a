// Package ui prints plans, events, statuses and errors, as text for people or as JSON or YAML for programs.
//
// Results, such as a plan or a table, go to stdout. Progress and errors go to stderr, so "slipway status
// >file" captures only the result. With -o json, stdout has one document, or one event per line for a command that
// changes something. With -o yaml, it has the same documents, each after a line "---". In the comments of this package,
// "JSON" includes YAML.
package ui

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/ui/live"
	"github.com/slipway/slipway/internal/ui/look"
)

// Format is an output format, as chosen by the -o flag.
type Format string

// The output formats.
const (
	Text Format = "text"
	JSON Format = "json"
	YAML Format = "yaml"
	// Markdown is [Text], except that [Output.Plan] writes a comment for a pull request.
	Markdown Format = "markdown"
)

// ParseFormat parses the value of the -o flag: "text", "json", "yaml" or "markdown".
func ParseFormat(s string) (Format, error) {
	switch f := Format(s); f {
	case Text, JSON, YAML, Markdown:
		return f, nil
	}
	return "", fmt.Errorf("unknown output format %q: use text, json or yaml; where a verb writes a file, --out names it", s)
}

// Output prints the results, progress and errors of one command in the chosen [Format]. Its methods must not be called
// while a feed from [Output.StartProgress] is open.
type Output struct {
	Quiet bool        // print only results, warnings and errors
	Log   event.Sink  // receives every event of a feed, even if it is not shown; may be nil
	Call  remedy.Call // completes the commands in all messages
	// RunsSteps sets [live.Options.HasSteps].
	RunsSteps bool
	// Hide redacts sensitive values in what may quote machines and pods: errors, events and findings. It may be nil.
	Hide func(string) string
	// AdaptRemedy fits the remedy of an error to the running command. It may be nil.
	AdaptRemedy func(string) string

	format     Format
	isMarkdown bool
	warned     warnings
	out, err   look.Stream
}

// New returns an Output that writes to stdout and stderr in format. It uses colour on terminals, and respects NO_COLOR,
// TERM and CLICOLOR_FORCE.
func New(stdout, stderr io.Writer, format Format) *Output {
	if format == YAML {
		stdout, stderr, format = yamlDocuments{stdout}, yamlDocuments{stderr}, JSON
	}
	o := &Output{format: format, out: look.NewStream(stdout, os.Getenv), err: look.NewStream(stderr, os.Getenv)}
	if format == Markdown {
		o.format, o.isMarkdown = Text, true
	}
	return o
}

// IsTerminal reports whether stdout is a terminal, and not a file or a pipe.
func (o *Output) IsTerminal() bool { return o.out.Terminal != nil }

// Value prints a result to stdout. For JSON output it encodes v, and for text output it calls text.
func (o *Output) Value(v any, text func(io.Writer) error) error {
	if o.format == JSON {
		return o.document(v)
	}
	return text(look.NewSafeWriter(o.out.W))
}

// Text calls text with stdout if the format is text. For JSON output it does nothing.
func (o *Output) Text(text func(io.Writer) error) error {
	if o.format == JSON {
		return nil
	}
	return text(look.NewSafeWriter(o.out.W))
}

// Note prints a formatted line to stderr. It prints nothing for JSON output, or if Quiet is set.
func (o *Output) Note(format string, args ...any) {
	if o.format == Text && !o.Quiet {
		fmt.Fprintln(look.NewSafeWriter(o.err.W), o.Wrap(o.Call.Text(fmt.Sprintf(format, args...))))
	}
}

// Warn prints a formatted line with the prefix "Warning: " to stderr, even if Quiet is set. It prints nothing for JSON
// output.
func (o *Output) Warn(format string, args ...any) {
	if o.format == Text {
		fmt.Fprintln(look.NewSafeWriter(o.err.W), o.Wrap("Warning: "+o.Call.Text(fmt.Sprintf(format, args...))))
	}
}

// Table prints rows to stdout as a table with the column titles head. For JSON output it encodes v instead.
func (o *Output) Table(v any, head []string, rows [][]string) error {
	if o.format == JSON {
		return o.document(v)
	}
	_, err := io.WriteString(look.NewSafeWriter(o.out.W), o.out.Table(head, rows))
	return err
}

// StartProgress starts a progress display, and returns the feed that takes its events. The caller must close the feed before
// it prints anything else.
func (o *Output) StartProgress(c live.Options) live.Feed {
	c.Quiet, c.HasSteps = o.Quiet, o.RunsSteps
	if o.format == JSON {
		w := o.out.W
		if c.Query {
			w = o.err.W
		}
		return logged{live.NewJSON(w, c), o.Log, o.Call, o.hide}
	}
	var log event.Sink = &o.warned
	if o.Log != nil {
		log = event.Tee(o.Log, log)
	}
	return logged{live.New(o.err, c), log, o.Call, o.hide}
}

// Events returns a sink that writes events to stdout as lines of JSON. It returns nil if the format is text.
func (o *Output) Events() event.Sink {
	if o.format == Text {
		return nil
	}
	return event.NewEncoder(o.out.W)
}

// LogTimes sends a chart of the stages' durations to the log, if there is one.
func (o *Output) LogTimes(times []live.StageTime, elapsed time.Duration) {
	if o.Log != nil && len(times) > 0 {
		o.Log.Emit(event.Event{Kind: event.Done, Subject: "times", Message: live.TimeTable(times, elapsed)})
	}
}

func (o *Output) hide(text string) string {
	if o.Hide == nil {
		return text
	}
	return o.Hide(text)
}

// texts returns messages as they are printed.
func (o *Output) texts(messages []string) []string {
	out := slices.Clone(messages)
	for i, message := range out {
		out[i] = o.Call.Text(o.hide(message))
	}
	return out
}

// problems returns problems as they are printed.
func (o *Output) problems(problems []check.Problem) []check.Problem {
	out := slices.Clone(problems)
	for i := range out {
		p := &out[i]
		p.What, p.Evidence = o.Call.Text(o.hide(p.What)), o.texts(p.Evidence)
		p.Remedy, p.Actions = o.Call.Parse(p.Remedy)
	}
	return out
}

// document writes v on stdout, indented.
func (o *Output) document(v any) error {
	enc := json.NewEncoder(o.out.W)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// yamlDocuments turns each JSON document that is written to it, in one piece, into a YAML document.
type yamlDocuments struct{ w io.Writer }

func (d yamlDocuments) Write(document []byte) (int, error) {
	text, err := yaml.JSONToYAML(document)
	if err != nil {
		return 0, err
	}
	if _, err := d.w.Write(append([]byte("---\n"), text...)); err != nil {
		return 0, err
	}
	return len(document), nil
}

// logged is a feed that also sends every event to a log. Events of kind Ran go only to the log.
type logged struct {
	live.Feed
	log  event.Sink // nil for none
	call remedy.Call
	hide func(string) string
}

func (l logged) Emit(e event.Event) {
	if e.Time.IsZero() {
		e.Time = time.Now()
	}
	if e.Message = l.hide(e.Message); e.Kind != event.Ran {
		e.Message = l.call.Text(e.Message)
	}
	if l.log != nil {
		l.log.Emit(e)
	}
	if e.Kind != event.Ran {
		l.Feed.Emit(e)
	}
}

// warnings is a sink that keeps the text of each warning once.
type warnings struct {
	mu    sync.Mutex
	texts []string
}

func (w *warnings) Emit(e event.Event) {
	if e.Kind != event.Warning {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	text := strings.Join(slices.DeleteFunc([]string{e.Node, e.Subject, e.Message}, func(part string) bool { return part == "" }), ": ")
	if !slices.Contains(w.texts, text) {
		w.texts = append(w.texts, text)
	}
}

func (w *warnings) all() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.texts)
}
