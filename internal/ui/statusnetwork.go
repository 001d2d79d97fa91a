package ui

import (
	"fmt"

	"github.com/slipway/slipway/internal/check/status"
)

// network is the pod network in one line.
func (s statusText) network(n *status.Network) string {
	verified, silent := 0, 0
	for _, p := range n.Paths {
		switch p.Largest {
		case p.Size:
			verified++
		case 0:
			silent++
		}
	}
	text := fmt.Sprintf("%s  MTU %d", s.Bold.Render("Pod network"), n.MTU)
	if len(n.Paths) > 0 {
		text += fmt.Sprintf(", verified on %d/%d paths", verified, len(n.Paths))
	}
	if silent > 0 {
		text += fmt.Sprintf("; no answer to pings on %d", silent)
	}
	return text + "\n"
}

// function is what was tried of the cluster, in one line.
func (s statusText) function(f *status.FunctionalTests) string {
	mark := func(passed bool) string {
		if passed {
			return "  " + s.Good.Render(s.OK)
		}
		return "  " + s.Bad.Render(s.Fail)
	}
	count := func(name string, c status.Score) string {
		if c.Tried == 0 {
			return ""
		}
		return fmt.Sprintf("%s %s %d/%d", mark(c.AllPassed()), name, c.Passed, c.Tried)
	}
	text := s.Bold.Render("Tested") + mark(f.Writes) + " API writes" + count("tokens", f.Tokens) +
		count("webhooks", f.Webhooks) + count("kubelets", f.Kubelets) +
		count("DNS", f.Names) + count("Services", f.Services) + count("pod paths", f.Paths)
	if f.Services.Tried < f.Ready {
		text += s.Dim.Render(fmt.Sprintf("  from %d of %d nodes", f.Services.Tried, f.Ready))
	}
	return text + "\n"
}
