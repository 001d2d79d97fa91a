package ui

import (
	"fmt"
	"strings"

	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/ui/look"
)

// health is one word with its sign; down is the word for a cluster that is down or absent.
func health(l look.Look, h status.Health, down string) string {
	switch h {
	case status.Healthy:
		return l.Good.Render(l.OK + " " + string(h))
	case status.Uncertain:
		return l.Warn.Render("? " + string(h))
	case status.Degraded:
		return l.Warn.Bold(true).Render(l.Alert + " " + string(h))
	}
	return l.Bad.Render(l.Fail + " " + down)
}

// problemList is what is wrong, with what to do about it.
func problemList(s look.Stream, problems []check.Problem) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n", s.Bold.Render("Problems"))
	for _, p := range problems {
		f := Failure{Error: p.Message(), Node: p.Node, Remedy: p.Remedy}
		mark := s.Bad.Render(s.Fail)
		if p.Warning {
			mark = s.Warn.Render(s.Alert)
		}
		fmt.Fprintf(&b, "  %s %s\n", mark, failureBody(s, f, "    "))
	}
	return b.String()
}
