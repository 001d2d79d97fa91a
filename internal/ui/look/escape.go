package look

import (
	"bytes"
	"io"
	"regexp"
	"strings"
	"unicode"

	"github.com/charmbracelet/x/ansi"
)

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
