package ui

import (
	"fmt"

	"github.com/slipway/slipway/internal/status"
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
