package ui

import (
	"fmt"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui/live"
)

func markdownOf(t *testing.T, p *plan.Plan) string {
	t.Helper()
	var out strings.Builder
	o := New(&out, &out, Markdown)
	o.Hide = strings.NewReplacer("a long sensitive value", "(sensitive)").Replace
	if err := o.Plan(p, false); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// outsideCode returns the lines that CommonMark does not read as part of a fenced code block.
func outsideCode(t *testing.T, markdown string) (outside string) {
	t.Helper()
	fence := ""
	for line := range strings.Lines(markdown) {
		switch bare := strings.TrimSpace(line); {
		case fence == "" && strings.HasPrefix(bare, "```"):
			fence = strings.TrimSuffix(bare, "text")
		case fence == "":
			outside += bare
		case strings.HasPrefix(bare, fence) && strings.Trim(bare, "`") == "":
			fence = ""
		}
	}
	if fence != "" {
		t.Errorf("a code block stays open:\n%s", markdown)
	}
	return outside
}

const markdownFrame = "<details><summary>Changes and steps</summary></details>"

func TestMarkdown(t *testing.T) { golden(t, "plan-upgrade.md", markdownOf(t, upgrade())) }

func TestMarkdownHasTheWarningsOfPlanning(t *testing.T) {
	var out, progress strings.Builder
	o := New(&out, &progress, Markdown)
	feed := o.StartProgress(live.Options{Query: true})
	feed.Emit(event.Event{Kind: event.Warning, Node: "w-2", Message: "its name is allowed again"})
	feed.Close()
	if err := o.Plan(upgrade(), false); err != nil || !strings.Contains(out.String(), "! w-2: its name is allowed again") {
		t.Errorf("%v\n%s", err, &out)
	}
}

func TestUsersTextStaysInTheCodeBlocks(t *testing.T) {
	const text = "a\n```\n</details>\r````\r\n@team <img src=x> \x1b[31m\n~~~\n`````\n"
	p := drift()
	p.Warnings = []string{text}
	p.Causes = []plan.Cause{{What: text, Value: strings.Repeat("word ", 17) + "a long sensitive value", Place: text}}
	p.Risks = plan.DeleteObjects.Says(text)
	p.Manifests = []plan.Object{{ID: "ConfigMap " + text, Action: node.Update, Before: "old\n", After: text + "a long sensitive value\n", Reason: text}}
	got := markdownOf(t, p)
	if outside := outsideCode(t, got); outside != markdownFrame || strings.ContainsAny(got, "\r\x1b") || strings.Contains(got, "sensitive value") {
		t.Errorf("outside the code blocks is %q, in\n%s", outside, got)
	}
}

func TestLongPlanFitsInAComment(t *testing.T) {
	p := upgrade()
	p.Risks = plan.DeleteObjects.Says("The risk")
	for i := range 5000 {
		p.Manifests = append(p.Manifests, plan.Object{ID: fmt.Sprint("ConfigMap default/c-", i), Action: node.Update, Before: "a\n", After: "b\n"})
	}
	got := markdownOf(t, p)
	if len(got) > 65536 || !strings.Contains(got, "The risk") || !strings.Contains(got, "TOO LONG") || outsideCode(t, got) != markdownFrame {
		t.Errorf("%d bytes, which end with\n%s", len(got), got[len(got)-300:])
	}
}
