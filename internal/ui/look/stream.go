package look

import (
	"bytes"
	"io"
	"os"
	"regexp"
	"strings"
	"unicode"

	"github.com/charmbracelet/x/ansi"
	"golang.org/x/term"
)

// plainWidth is the line length of streams that are no terminals.
const plainWidth = 100

// Stream is an output stream, such as stdout, with the styles that it supports.
type Stream struct {
	W        io.Writer
	Terminal *os.File // nil if W is not a terminal, or TERM is dumb
	Look
}

// Size returns the terminal's current columns and rows. It returns 100 and 0 if the stream is not a terminal.
func (s Stream) Size() (width, height int) {
	if s.Terminal != nil {
		if w, h, err := term.GetSize(int(s.Terminal.Fd())); err == nil && w > 0 && h > 0 {
			return w, h
		}
		return 80, 24
	}
	return plainWidth, 0
}

// NewStream returns a Stream for w, and detects whether w is a terminal that supports colour and Unicode. env looks up
// environment variables, as [os.Getenv] does.
func NewStream(w io.Writer, env func(string) string) Stream {
	s := Stream{W: w}
	if f, ok := w.(*os.File); ok && term.IsTerminal(int(f.Fd())) && env("TERM") != "dumb" {
		s.Terminal = f
	}
	// https://no-color.org and https://bixense.com/clicolors
	color := s.Terminal != nil && env("NO_COLOR") == ""
	if force := env("CLICOLOR_FORCE"); force != "" && force != "0" {
		color = true
	}
	s.Look = New(color, s.Terminal == nil || drawsUnicode(env))
	return s
}

// drawsUnicode reports whether the terminal has the glyphs. A locale that says nothing of its
// character set, as on most bare machines, is taken to be the operator's UTF-8 terminal.
func drawsUnicode(env func(string) string) bool {
	if env("TERM") == "linux" { // the console's font has no braille and no check marks
		return false
	}
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if locale := strings.ToLower(env(name)); locale != "" {
			_, charset, found := strings.Cut(locale, ".")
			return !found || strings.HasPrefix(charset, "utf")
		}
	}
	return true
}

// NewSafeWriter returns a writer that forwards to w, and removes control characters and all escape sequences except
// those of [Look]'s styles. Use it for output that may quote untrusted text. A Write must not split an escape sequence.
func NewSafeWriter(w io.Writer) io.Writer { return tame{w} }

type tame struct{ w io.Writer }

// colours are the sequences of Look's styles. Others of their kind could hide text.
var colours = regexp.MustCompile(`\x1b\[[0-7;]*m`)

func (t tame) Write(text []byte) (int, error) {
	var out bytes.Buffer
	from := 0
	for _, at := range append(colours.FindAllIndex(text, -1), []int{len(text), len(text)}) {
		out.WriteString(Printable(string(text[from:at[0]])))
		out.Write(text[at[0]:at[1]])
		from = at[1]
	}
	if _, err := t.w.Write(out.Bytes()); err != nil {
		return 0, err
	}
	return len(text), nil
}

// Printable returns s without escape sequences, and with spaces in place of all control characters except newlines.
func Printable(s string) string {
	return strings.Map(func(r rune) rune {
		if r != '\n' && unicode.IsControl(r) {
			return ' '
		}
		return r
	}, ansi.Strip(s))
}

// Clean returns [Printable] of s without leading and trailing white space.
func Clean(s string) string { return strings.TrimSpace(Printable(s)) }

// OneLine returns [Printable] of s as one trimmed line, with each run of white space replaced by one space.
func OneLine(s string) string { return strings.Join(strings.Fields(Printable(s)), " ") }
