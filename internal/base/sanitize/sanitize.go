// Package sanitize makes text from elsewhere fit to be told: what a program said, what an archive or a server names. It may be an attacker's.
package sanitize

import (
	"slices"
	"strings"
	"unicode"
)

// Longest is how many characters of a text are told.
const Longest = 1000

// Line gives text as one line of printable characters, without what would command a terminal, and no longer than Longest. Lines are
// joined by semicolons. Given what it gave, it changes nothing.
func Line(text string) string {
	text = strings.ToValidUTF8(text[:min(len(text), 4*(Longest+1))], "") // a character takes at most four bytes
	var lines []string
	for line := range strings.Lines(text) {
		words := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
		lines = append(lines, strings.Join(words, " "))
	}
	lines = slices.DeleteFunc(lines, func(line string) bool { return line == "" })
	text = strings.Join(lines, "; ")
	if all := []rune(text); len(all) > Longest {
		text = string(all[:Longest-1]) + "…"
	}
	return text
}

// Lines gives each text as Line does, and no more than most of them.
func Lines(texts []string, most int) []string {
	var out []string
	for _, text := range texts[:min(len(texts), most)] {
		out = append(out, Line(text))
	}
	return out
}
