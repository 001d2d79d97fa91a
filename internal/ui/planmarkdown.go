package ui

import (
	"regexp"
	"strings"

	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui/look"
)

const (
	markdownWidth = 100
	// longestComment is a little less than GitHub takes, in bytes.
	longestComment = 60_000
)

// planMarkdown returns the text of p for a comment on a pull request, with the details folded. All of it is in code
// blocks, where no text can become a link, a mention or HTML. hide redacts sensitive values.
func planMarkdown(p *plan.Plan, full bool, hide func(string) string) string {
	w := &planWriter{Look: look.New(false, true), width: markdownWidth, wraps: true, full: full, redact: hide}
	decision := hide(w.render(func(w *planWriter) { w.decision(p) }))
	details := hide(w.render(func(w *planWriter) { w.details(p) }))
	text := codeBlock(decision, longestComment)
	if details != "" {
		text += "\n<details>\n<summary>Changes and steps</summary>\n\n" + codeBlock(details, longestComment-len(text)) + "\n</details>\n"
	}
	return text
}

var backquotes = regexp.MustCompile("`{3,}")

// codeBlock returns text between fences that no line of it can close. It keeps the lines that fit into about most bytes.
func codeBlock(text string, most int) string {
	text = strings.Trim(look.Printable(text), "\n") + "\n"
	fence := "```"
	for _, run := range backquotes.FindAllString(text, -1) {
		if len(run) >= len(fence) {
			fence = run + "`"
		}
	}
	if most = max(0, most-2*len(fence)); len(text) > most {
		return codeBlock(text[:strings.LastIndex(text[:most], "\n")+1]+"THE REST IS TOO LONG FOR A COMMENT. Run `slipway plan` to read it.", len(text)+longestComment)
	}
	return fence + "text\n" + text + fence + "\n"
}
