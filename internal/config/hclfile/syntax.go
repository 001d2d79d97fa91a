package hclfile

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"github.com/hashicorp/hcl/v2"
)

// syntaxErrors makes the parser's errors about a file ones that say what to do. The parser stumbles several times over
// one mistake: of each line only the first error is kept.
func syntaxErrors(src []byte, path string, diags hcl.Diagnostics) hcl.Diagnostics {
	if language := otherLanguage(src); language != "" {
		return hcl.Diagnostics{{
			Severity: hcl.DiagError, Summary: "Not HCL",
			Detail:  fmt.Sprintf("This looks like %s, and a cluster file is HCL. Write blocks such as cluster \"prod\" { … }, with settings such as kubernetes = \"…\". slipway new writes a first file.", language),
			Subject: &hcl.Range{Filename: path, Start: hcl.InitialPos, End: hcl.InitialPos},
		}}
	}
	var out hcl.Diagnostics
	line := 0
	for _, d := range diags {
		at := Subject(d)
		endless := strings.HasPrefix(d.Detail, "Quoted strings may not be split over multiple lines")
		if at.Start.Line != line {
			line = at.Start.Line
			told := *d
			switch {
			case d.Summary == "Invalid number literal":
				told.Summary, told.Detail = "Text without quotes", fmt.Sprintf("A text needs quotes: %q", at.SliceBytes(src))
			case strings.Contains(d.Detail, "use the equals sign"):
				told.Summary, told.Detail = "Setting without an equals sign", fmt.Sprintf("Write: %s = …", at.SliceBytes(src))
			case d.Summary == "Unclosed configuration block":
				told.Summary, told.Detail = "Block without an end", "No closing brace, }, is left for this block. If it seems to have one, a block inside of it lacks its own."
			case endless:
				told.Summary, told.Detail = "Text without an end", "A text begins and ends on one line, each with a quote. This line has an odd number of quotes."
			}
			out = append(out, &told)
		}
		if endless { // from here on the parser takes text for settings, and settings for text
			break
		}
	}
	return out
}

// otherLanguage tells what a file is in that was written for another tool, by how it begins.
func otherLanguage(src []byte) string {
	for line := range bytes.Lines(src) {
		switch line = bytes.TrimSpace(line); {
		case len(line) == 0 || line[0] == '#':
		case line[0] == '{' || line[0] == '[':
			return "JSON"
		case regexp.MustCompile(`^(---|[A-Za-z_][A-Za-z0-9_-]*:(\s.*)?)$`).Match(line):
			return "YAML"
		default:
			return ""
		}
	}
	return ""
}
