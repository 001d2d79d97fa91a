package templates

import (
	"fmt"
	"path"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/slipway/slipway/internal/base/shellquote"
)

// format writes text as one word of a kind of file. It returns an error if that kind cannot hold the text.
type format func(text string) (string, error)

// escaped is text that is ready for its place in a file.
type escaped string

func formatOf(name string) format {
	switch path.Ext(name) {
	case ".service", ".timer":
		return unitArgument
	case ".toml":
		return tomlString
	case ".sh":
		return shellArgument
	}
	return plainWord
}

// escape returns what a template prints for value.
func (f format) escape(value any) (string, error) {
	switch value := value.(type) {
	case escaped, bool, int, int64:
		return fmt.Sprint(value), nil
	case []string:
		words := make([]string, len(value))
		for i, text := range value {
			word, err := f(text)
			if err != nil {
				return "", err
			}
			words[i] = word
		}
		return strings.Join(words, " "), nil
	}
	return f(fmt.Sprint(value))
}

// checkLine returns an error unless text is one printable line.
func checkLine(text string) error {
	if !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return fmt.Errorf("%q has a character that cannot be printed", text)
	}
	return nil
}

// plainWord is the format of HAProxy, keepalived and CoreDNS. They get only names, addresses and paths, so it refuses
// what would need quotes: the characters that begin a comment, a block, a variable or another word in one of them.
func plainWord(text string) (string, error) {
	if i := strings.IndexAny(text, ` "'\#!${}~`); i >= 0 {
		return "", fmt.Errorf("%q has the character %q, which this file cannot hold", text, text[i])
	}
	return text, checkLine(text)
}

// shellArgument refuses a line break, which would end a comment.
func shellArgument(text string) (string, error) { return shellquote.Word(text), checkLine(text) }

var plainArgument = regexp.MustCompile(`^[\w/.:@+,=%$-]+$`)

// unitArgument writes an argument of ExecStart and its like. systemd removes the quotes, and then replaces specifiers
// and variables. Sources: "Quoting" in systemd.syntax(7), and "Command lines" in systemd.service(5).
func unitArgument(text string) (string, error) {
	text = strings.ReplaceAll(noSpecifiers(text), "$", "$$")
	if plainArgument.MatchString(text) {
		return text, nil
	}
	return quote(text, '\'')
}

// unitEnvironment writes NAME=VALUE for Environment, where $ has no meaning. Source: systemd.exec(5).
func unitEnvironment(assignment string) (escaped, error) {
	text, err := quote(noSpecifiers(assignment), '"')
	return escaped(text), err
}

// unitSetting writes a value that systemd takes as it stands, but for specifiers.
func unitSetting(text string) (escaped, error) {
	if strings.HasSuffix(strings.TrimRight(text, " "), `\`) {
		return "", fmt.Errorf("%q ends in a backslash, which would join the next line to it", text)
	}
	return escaped(noSpecifiers(text)), checkLine(text)
}

// noSpecifiers doubles each %. Source: "Specifiers" in systemd.unit(5).
func noSpecifiers(text string) string { return strings.ReplaceAll(text, "%", "%%") }

// tomlString writes a basic string. https://toml.io/en/v1.0.0#string
func tomlString(text string) (string, error) { return quote(text, '"') }

var bareKey = regexp.MustCompile(`^[\w-]+$`)

func tomlKey(name string) (escaped, error) {
	if bareKey.MatchString(name) {
		return escaped(name), nil
	}
	text, err := tomlString(name)
	return escaped(text), err
}

// quote puts text between two marks. It uses only the escapes that systemd and TOML share.
func quote(text string, mark rune) (string, error) {
	if !utf8.ValidString(text) || strings.ContainsRune(text, 0) {
		return "", fmt.Errorf("%q is no text: expected UTF-8 without a NUL", text)
	}
	var out strings.Builder
	for _, r := range text {
		switch {
		case r == mark || r == '\\':
			out.WriteString(`\` + string(r))
		case unicode.IsControl(r):
			fmt.Fprintf(&out, `\u%04x`, r)
		default:
			out.WriteRune(r)
		}
	}
	return string(mark) + out.String() + string(mark), nil
}
