// Package ui shows plans, events, statuses and errors to people, and to programs as JSON.
//
// Answers go to stdout: the plan, the status, tables. The course of things goes to stderr: events,
// stage times, errors. So "slipway status >file" keeps the answer alone, and shows progress still.
// With -o json there is one document on stdout, or one event a line where the verb acts rather than
// answers (see live.Course). With -o yaml there are the same documents, each after a line "---".
package ui

import (
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/ui/live"
	"github.com/slipway/slipway/internal/ui/look"
)

// Format is what the -o flag chooses.
type Format string

const (
	Text Format = "text"
	JSON Format = "json"
	YAML Format = "yaml"
)

// ParseFormat reads the value of the -o flag.
func ParseFormat(s string) (Format, error) {
	switch f := Format(s); f {
	case Text, JSON, YAML:
		return f, nil
	}
	return "", fmt.Errorf("unknown output format %q: use text, json or yaml; where a verb writes a file, --out names it", s)
}

// Output writes everything that one run of a verb shows.
// Its methods may not be called while a Feed that it gave is open.
type Output struct {
	Quiet    bool       // show answers, warnings and errors alone
	Log      event.Sink // is told everything, whatever is shown; nil for none
	format   Format
	out, err look.Stream
}

// New returns an Output over stdout and stderr. A stream that is a terminal is written in colour,
// and stderr as a live display; NO_COLOR, TERM and CLICOLOR_FORCE are heeded.
func New(stdout, stderr io.Writer, format Format) *Output {
	if format == YAML {
		stdout, stderr, format = yamlDocuments{stdout}, yamlDocuments{stderr}, JSON
	}
	return &Output{format: format, out: look.NewStream(stdout, os.Getenv), err: look.NewStream(stderr, os.Getenv)}
}

// Value answers with v: as one JSON document, or as what text writes.
func (o *Output) Value(v any, text func(io.Writer) error) error {
	if o.format == JSON {
		return o.document(v)
	}
	return text(look.Tame(o.out.W))
}

// Text answers with what text writes, and with nothing in JSON.
func (o *Output) Text(text func(io.Writer) error) error {
	if o.format == JSON {
		return nil
	}
	return text(look.Tame(o.out.W))
}

// Note writes one line for a reader on stderr, and nothing in JSON.
func (o *Output) Note(format string, args ...any) {
	if o.format == Text && !o.Quiet {
		fmt.Fprintf(look.Tame(o.err.W), format+"\n", args...)
	}
}

// Warn is a Note that a quiet Output writes, too.
func (o *Output) Warn(format string, args ...any) {
	if o.format == Text {
		fmt.Fprintf(look.Tame(o.err.W), "Warning: "+format+"\n", args...)
	}
}

// Table answers with v as JSON, or with rows under their heads as text.
func (o *Output) Table(v any, head []string, rows [][]string) error {
	if o.format == JSON {
		return o.document(v)
	}
	_, err := io.WriteString(look.Tame(o.out.W), o.out.Table(head, rows))
	return err
}

// Follow begins to show a course; the caller closes the Feed before it writes anything else.
func (o *Output) Follow(c live.Course) live.Feed {
	c.Quiet = o.Quiet
	if o.format == JSON {
		w := o.out.W
		if c.Query {
			w = o.err.W
		}
		return logged{live.NewJSON(w, c), o.Log}
	}
	return logged{live.New(o.err, c), o.Log}
}

// Events is where a program reads the course of things, and nil for a person.
func (o *Output) Events() event.Sink {
	if o.format == Text {
		return nil
	}
	return event.NewEncoder(o.out.W)
}

// Times shows where the time of a course went. It writes to stderr, and nothing in JSON, where events carry their times.
func (o *Output) Times(times []live.StageTime) {
	if o.format == JSON || o.Quiet || len(times) == 0 {
		return
	}
	fmt.Fprint(o.err.W, "\n"+live.TimeTable(o.err, times))
}

// document writes v on stdout, indented.
func (o *Output) document(v any) error {
	enc := json.NewEncoder(o.out.W)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}
