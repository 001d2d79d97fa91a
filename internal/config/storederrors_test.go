package config

import (
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// TestErrorsAboutStoredTextQuoteNothing puts a word where each value, name and bracket of a whole declaration stands, in several forms, and looks for it in what is said.
func TestErrorsAboutStoredTextQuoteNothing(t *testing.T) {
	text := strings.NewReplacer("LB", "vip", "SETTINGS", "router_id = 7").Replace(everything)
	blocks := strings.SplitAfter(text, "\n}\n")
	word, refused := regexp.MustCompile(`(?i)hunter2`), 0
	for i, block := range blocks {
		before, after := strings.Join(blocks[:i], ""), strings.Join(blocks[i+1:], "")
		tokens, _ := hclsyntax.LexConfig([]byte(block), "it", hcl.Pos{Line: 1 + strings.Count(before, "\n"), Column: 1})
		for _, token := range tokens {
			for _, form := range []string{
				"hunter2", `"hunter2"`, `["hunter2"]`, `{ hunter2 = "hunter2" }`, `file("hunter2")`, "hunter2 = 1\n", "hunter2 {}\n",
				"hunter2:NoSchedule", "hunter2://x", "10.0.0.1:hunter2", "hunter2/8", "\x1bhunter2",
			} {
				changed := block[:token.Range.Start.Byte] + form + block[token.Range.End.Byte:]
				// Reading ends at a syntax error. The other blocks would only cost time then.
				if _, diags := hclsyntax.ParseConfig([]byte(changed), "it", hcl.InitialPos); !diags.HasErrors() {
					changed = before + changed + after
				}
				_, err := ReadStored("it", []byte(changed), LoadOptions{})
				if err == nil {
					continue
				}
				refused++
				if said := err.Error(); word.MatchString(said) || strings.Contains(said, "10.0.0.") || strings.ContainsAny(said, "\n\x1b") {
					t.Errorf("%q at line %d: %s", form, token.Range.Start.Line, said)
				}
			}
		}
	}
	if refused < 1000 {
		t.Errorf("only %d texts were refused", refused)
	}
}
