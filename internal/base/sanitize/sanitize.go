// Package sanitize makes untrusted text, such as a program's output or a name from an archive, safe to show in a
// message.
package sanitize

import (
	"slices"
	"strings"
	"unicode"
)

// MaxLength is the maximum length of a result of [Line], in characters.
const MaxLength = 1000

// Line returns text as one line of printable characters, truncated to [MaxLength]. It joins lines with "; " and replaces
// control characters with spaces. It is idempotent.
func Line(text string) string {
	text = strings.ToValidUTF8(text[:min(len(text), 4*(MaxLength+1))], "") // a character takes at most four bytes
	var lines []string
	for line := range strings.Lines(text) {
		words := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
		lines = append(lines, strings.Join(words, " "))
	}
	lines = slices.DeleteFunc(lines, func(line string) bool { return line == "" })
	text = strings.Join(lines, "; ")
	if all := []rune(text); len(all) > MaxLength {
		text = string(all[:MaxLength-1]) + "…"
	}
	return text
}

// Lines returns the first most elements of texts, each sanitized by [Line].
func Lines(texts []string, most int) []string {
	var out []string
	for _, text := range texts[:min(len(texts), most)] {
		out = append(out, Line(text))
	}
	return out
}
