package ui

import (
	"regexp"
	"strings"

	"github.com/slipway/slipway/internal/ui/look"
)

// command matches the beginning of a command that a message offers.
var command = regexp.MustCompile(`(?:^|[:;] |[Rr]un |^ +)((?:slipway|kubectl|systemctl|sudo|git|export) )`)

// wrapProse breaks the lines of text between words. From a command on, a line stays whole, because users paste that.
func wrapProse(text string, width int) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		at := command.FindStringSubmatchIndex(line)
		switch {
		case len(line) <= width:
		case at == nil:
			line = look.Wrap(line, max(20, width))
		case strings.TrimSpace(line[:at[2]]) != "":
			line = look.Wrap(strings.TrimRight(line[:at[2]], " "), max(20, width)) + "\n" + line[at[2]:]
		}
		out.WriteString(line)
	}
	return out.String()
}

// Wrap returns a message for stderr, broken between words if that is a terminal.
func (o *Output) Wrap(text string) string {
	if width, _ := o.err.Size(); o.err.Terminal != nil {
		return wrapProse(text, width-1)
	}
	return text
}
