package hclfile

import (
	"bytes"
	"encoding/json"
	"io"
	"regexp"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/remedy"
)

// Error is everything that is wrong with a cluster file, with the sources to show it in.
// Snippets are redacted where the file holds a secret.
type Error struct {
	Diags   hcl.Diagnostics // never empty; in the order of the file
	files   map[string]*hcl.File
	actions map[*hcl.Diagnostic]remedy.Actions // set by [Error.Completed]
}

// NewError shows diags in those files.
func NewError(diags hcl.Diagnostics, files map[string]*hcl.File) *Error {
	safe := map[string]*hcl.File{}
	for name, f := range files {
		safe[name] = redact(f)
	}
	return &Error{Diags: diags, files: safe}
}

// Error gives the plain text with snippets, without a trailing newline.
func (e *Error) Error() string {
	var b strings.Builder
	if err := e.Format(&b, false); err != nil {
		return e.Diags.Error()
	}
	return strings.TrimRight(b.String(), "\n")
}

// Completed returns a copy of e as it is printed for the operator's call.
func (e *Error) Completed(call remedy.Call) *Error {
	out := &Error{files: e.files, actions: map[*hcl.Diagnostic]remedy.Actions{}}
	for _, d := range e.Diags {
		shown := new(*d)
		shown.Detail, out.actions[shown] = call.Parse(d.Detail)
		out.Diags = append(out.Diags, shown)
	}
	return out
}

// Setting names what d points at: an attribute of a top-level block, as "network.pods", or else the block, as "node".
// It returns "" if d points at neither.
func (e *Error) Setting(d *hcl.Diagnostic) string {
	at := Subject(d)
	f := e.files[at.Filename]
	if f == nil {
		return ""
	}
	parsed, diags := hclsyntax.ParseConfig(f.Bytes, at.Filename, hcl.InitialPos)
	if diags.HasErrors() {
		return ""
	}
	for _, b := range parsed.Body.(*hclsyntax.Body).Blocks {
		if !b.Range().ContainsPos(at.Start) {
			continue
		}
		for name, a := range b.Body.Attributes {
			if a.SrcRange.ContainsPos(at.Start) {
				return b.Type + "." + name
			}
		}
		return b.Type
	}
	return ""
}

// ExitCode is for exit.Code.
func (*Error) ExitCode() int { return exit.Input }

// Format writes every diagnostic with its snippet. Details are not wrapped, because users paste their commands.
// color marks severity and place with terminal sequences. It fails only if w does.
func (e *Error) Format(w io.Writer, color bool) error {
	var b bytes.Buffer
	if err := hcl.NewDiagnosticTextWriter(&b, e.files, 0, color).WriteDiagnostics(e.Diags); err != nil {
		return err
	}
	// Of what was stored, the source is left out on purpose.
	text := bytes.ReplaceAll(b.Bytes(), []byte("  (source code not available)\n"), nil)
	if !color { // the writer closes its highlight even where it opened none
		text = bytes.ReplaceAll(text, []byte("\x1b[0m"), nil)
	}
	_, err := w.Write(text)
	return err
}

// jsonDiagnostic is one diagnostic as -o json prints it. Lines and columns count from 1, bytes from 0.
type jsonDiagnostic struct {
	Severity string     `json:"severity"` // error | warning
	Summary  string     `json:"summary"`
	Detail   string     `json:"detail,omitempty"`
	Range    *jsonRange `json:"range,omitempty"`
	Snippet  string     `json:"snippet,omitempty"` // the line that range starts on
	remedy.Actions
}

type jsonRange struct {
	Filename string  `json:"filename"`
	Start    jsonPos `json:"start"`
	End      jsonPos `json:"end"`
}

type jsonPos struct {
	Line   int `json:"line"`
	Column int `json:"column"`
	Byte   int `json:"byte"`
}

// MarshalJSON gives {"diagnostics": [{severity, summary, detail, range, snippet}, …]}.
func (e *Error) MarshalJSON() ([]byte, error) {
	out := struct {
		Diagnostics []jsonDiagnostic `json:"diagnostics"`
	}{}
	for _, d := range e.Diags {
		jd := jsonDiagnostic{Severity: "error", Summary: d.Summary, Detail: d.Detail, Actions: e.actions[d]}
		if d.Severity == hcl.DiagWarning {
			jd.Severity = "warning"
		}
		if s := d.Subject; s != nil {
			jd.Range = &jsonRange{s.Filename, position(s.Start), position(s.End)}
			jd.Snippet = e.line(s)
		}
		out.Diagnostics = append(out.Diagnostics, jd)
	}
	return json.Marshal(out)
}

func position(p hcl.Pos) jsonPos { return jsonPos{p.Line, p.Column, p.Byte} }

// line is the source line that r starts on.
func (e *Error) line(r *hcl.Range) string {
	f := e.files[r.Filename]
	if f == nil || r.Start.Byte > len(f.Bytes) {
		return ""
	}
	from := bytes.LastIndexByte(f.Bytes[:r.Start.Byte], '\n') + 1
	line, _, _ := bytes.Cut(f.Bytes[from:], []byte("\n"))
	return strings.TrimRight(string(line), "\r")
}

// secretName reports whether a setting of that name would hold a secret itself
// (sudo_password_file only names the file that does).
func secretName(name string) bool {
	name = strings.ToLower(name)
	if strings.HasSuffix(name, "_file") {
		return false
	}
	for _, s := range []string{"password", "passphrase", "secret", "token"} {
		if strings.Contains(name, s) {
			return true
		}
	}
	return false
}

// redact gives a copy of f that is safe to show in a snippet: what is assigned to a secret's name, passwords in URLs
// and the bodies of private keys are starred out. Length and lines stay, so that ranges still fit. It works on text,
// since a file may well fail to parse on just that line.
func redact(f *hcl.File) *hcl.File {
	if f == nil || f.Bytes == nil {
		return nil
	}
	src := append([]byte{}, f.Bytes...) // not nil when empty: nil means "no source" to the writer
	assigned := regexp.MustCompile(`(?i)([A-Z0-9_-]*(?:password|passphrase|secret|token)[A-Z0-9_-]*)"?[ \t]*[=:][ \t]*`)
	for _, m := range assigned.FindAllSubmatchIndex(src, -1) {
		if secretName(string(src[m[2]:m[3]])) {
			line, _, _ := bytes.Cut(src[m[1]:], []byte("\n"))
			star(line)
		}
	}
	pem := regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----(.*?)(?:-----END|$)`)
	for _, m := range pem.FindAllSubmatchIndex(src, -1) {
		star(src[m[2]:m[3]])
	}
	for _, m := range regexp.MustCompile(`://[^\s"/@:]*:([^\s"/@]+)@`).FindAllSubmatchIndex(src, -1) { // passwords in URLs
		star(src[m[2]:m[3]])
	}
	proxy := regexp.MustCompile(`_proxy[ \t]*=[ \t]*"(?:\w+://)?[^":\n]*:([^"\n]+)@`) // also where the URL is malformed
	for _, m := range proxy.FindAllSubmatchIndex(src, -1) {
		star(src[m[2]:m[3]])
	}
	for _, m := range regexp.MustCompile(`\buser[ \t]*=[ \t]*"[^":\n]*:([^"\n]+)"`).FindAllSubmatchIndex(src, -1) { // a login as curl takes it
		star(src[m[2]:m[3]])
	}
	for _, m := range regexp.MustCompile(`AGE-SECRET-KEY-([A-Za-z0-9-]+)`).FindAllSubmatchIndex(src, -1) {
		star(src[m[2]:m[3]])
	}
	return &hcl.File{Body: f.Body, Bytes: src, Nav: f.Nav}
}

func star(b []byte) {
	for i := range b {
		if b[i] != '\n' && b[i] != '\r' {
			b[i] = '*'
		}
	}
}

// lineReference matches a pointer to another place in the file.
var lineReference = regexp.MustCompile(` \(line \d+\)`)

// DetailWithoutLines returns the detail of d for a user who has never seen the file.
func DetailWithoutLines(d *hcl.Diagnostic) string {
	return lineReference.ReplaceAllString(d.Detail, "")
}
