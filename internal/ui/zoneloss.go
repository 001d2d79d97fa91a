package ui

import (
	"strings"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/ui/look"
)

// mostWorkloads is how many workloads one line about a zone names. JSON has all.
const mostWorkloads = 8

// zoneLosses returns the section about what the loss of each zone would take, or "" if there are no zones.
func zoneLosses(l look.Look, losses []check.ZoneLoss) string {
	if len(losses) == 0 {
		return ""
	}
	var rows [][]string
	for _, loss := range losses {
		zone := look.Clean(loss.Zone)
		for _, line := range describeLoss(loss) {
			rows, zone = append(rows, []string{zone, look.Clean(line)}), ""
		}
	}
	return "\n" + l.Bold.Render("If one zone fails") + "\n" + l.Table([]string{"zone", "it takes"}, rows)
}

func describeLoss(loss check.ZoneLoss) (lines []string) {
	list := func(workloads []string) string {
		return strings.Join(sanitize.Abbreviate(workloads, mostWorkloads), ", ")
	}
	if loss.Quorum {
		lines = append(lines, "etcd's quorum: the API stops, and no pod moves")
	}
	if loss.Endpoint {
		lines = append(lines, "the endpoint")
	}
	if loss.DNS {
		lines = append(lines, "the cluster's DNS")
	}
	if len(loss.Tied) > 0 {
		lines = append(lines, "until the zone is back: "+list(loss.Tied))
	}
	if len(loss.Movable) > 0 {
		lines = append(lines, "until their pods have moved: "+list(loss.Movable))
	}
	if len(loss.Unchecked) > 0 {
		lines = append(lines, "not checked: "+strings.Join(loss.Unchecked, ", "))
	}
	if len(lines) == 0 {
		return []string{"nothing"}
	}
	return lines
}
