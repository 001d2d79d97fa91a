// Package shellquote quotes text for a POSIX shell.
package shellquote

import (
	"regexp"
	"strings"
)

// plain matches the words that no shell changes. zsh expands a = at the start of a word.
var plain = regexp.MustCompile(`^[\w/.:@+,-][\w/.:@+,=-]*$`)

// Word returns text as one argument. For a command in a message, use sanitize.ShellWord.
func Word(text string) string {
	if plain.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// Join returns the arguments, each quoted, with spaces between them.
func Join(args ...string) string {
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = Word(arg)
	}
	return strings.Join(words, " ")
}

var plainName = regexp.MustCompile(`^[\w/][\w./:-]*$`)

// Name returns the name of an object for a command that the user may paste. It returns "NAME" for one that a shell would
// change, or that a program would take for an option.
func Name(name string) string {
	if plainName.MatchString(name) {
		return name
	}
	return "NAME"
}
