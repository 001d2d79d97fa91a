package ui

import (
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/ui/look"
)

// mostNodes is the most nodes that the status lists one by one. More nodes are grouped.
const mostNodes = 20

// nodeTable counts many nodes by role and state, failures first.
func (s statusText) nodeTable(nodes []status.Node, unknown bool) string {
	if len(nodes) <= mostNodes {
		return s.eachNode(nodes, unknown)
	}
	type group struct{ role, ready, version, remarks string }
	var groups []group
	names := map[group][]string{}
	rank := func(n status.Node) int { return slices.Index([]bool{!n.Ready, s.remarks(n) != "", true}, true) }
	for _, n := range slices.SortedStableFunc(slices.Values(nodes), func(a, b status.Node) int { return rank(a) - rank(b) }) {
		g := group{n.Role, s.readiness(n, unknown), look.Clean(n.Version), s.remarks(n)}
		if names[g] = append(names[g], look.Clean(n.Name)); len(names[g]) == 1 {
			groups = append(groups, g)
		}
	}
	var rows [][]string
	for _, g := range groups {
		shown := strings.Join(sanitize.Abbreviate(names[g], 3), ", ")
		rows = append(rows, []string{s.Bold.Render(fmt.Sprint(len(names[g]))), g.role, g.ready, g.version, g.remarks, shown})
	}
	return s.Table([]string{"nodes", "role", "ready", "version", "", "names"}, rows)
}

func (s statusText) eachNode(nodes []status.Node, unknown bool) string {
	var rows [][]string
	for _, n := range nodes {
		pods := ""
		if n.Joined {
			pods = fmt.Sprint(n.Pods)
		}
		rows = append(rows, []string{
			s.Bold.Render(look.Clean(n.Name)), n.Role, n.Address, s.readiness(n, unknown), look.Clean(n.Version), look.Clean(n.Runtime),
			pods, s.remarks(n),
		})
	}
	return s.Table([]string{"node", "role", "address", "ready", "version", "runtime", "pods", ""}, rows)
}

func (s statusText) readiness(n status.Node, unknown bool) string {
	switch {
	case unknown:
		return s.Dim.Render("unknown")
	case n.Ready:
		return s.Good.Render(s.OK)
	case !n.Joined && n.Reachable:
		return s.Dim.Render("not joined")
	}
	return s.Bad.Render(s.Fail)
}

// remarks is what stands out about a node.
func (s statusText) remarks(n status.Node) string {
	if n.Away {
		return s.Warn.Render("out for maintenance")
	}
	var out []string
	if !n.Reachable && !n.Undeclared {
		out = append(out, s.Bad.Render("no SSH"))
	}
	if n.Cordoned {
		out = append(out, s.Warn.Render("cordoned"))
	}
	if n.Undeclared {
		out = append(out, s.Warn.Render("not in the file"))
	}
	for _, c := range n.Conditions {
		out = append(out, s.Warn.Render(look.Clean(c)))
	}
	return strings.Join(out, ", ")
}

// componentColumn is one component across the nodes.
type componentColumn struct {
	name string
	of   func(status.ControlPlane) *status.Component
	lead string // what its leader is called, "" where there is none
}

func componentColumns() []componentColumn {
	return []componentColumn{
		{"etcd", func(p status.ControlPlane) *status.Component { return p.Etcd }, "leader"},
		{"apiserver", func(p status.ControlPlane) *status.Component { return p.APIServer }, ""},
		{"controller-manager", func(p status.ControlPlane) *status.Component { return p.ControllerManager }, "leader"},
		{"scheduler", func(p status.ControlPlane) *status.Component { return p.Scheduler }, "leader"},
		{"haproxy", func(p status.ControlPlane) *status.Component { return p.HAProxy }, ""},
		{"keepalived", func(p status.ControlPlane) *status.Component { return p.Keepalived }, "VIP"},
	}
}

// componentTable is components by node: ✓ or ✗, and who leads. Columns that no node has are left out.
func (s statusText) componentTable(planes []status.ControlPlane) string {
	head, rows := []string{"node"}, make([][]string, len(planes))
	for i, p := range planes {
		rows[i] = []string{s.Bold.Render(look.Clean(p.Node))}
	}
	for _, col := range componentColumns() {
		if !slices.ContainsFunc(planes, func(p status.ControlPlane) bool { return col.of(p) != nil }) {
			continue
		}
		head = append(head, col.name)
		for i, p := range planes {
			rows[i] = append(rows[i], s.component(col.of(p), col.lead))
		}
	}
	return s.Table(head, rows)
}

// component is one cell. Why something is not well is too long for it, and stands among the problems.
func (s statusText) component(c *status.Component, lead string) string {
	if c == nil {
		return s.Dim.Render(s.Rule)
	}
	mark := s.Good.Render(s.OK)
	if !c.Healthy {
		mark = s.Bad.Render(s.Fail)
	}
	if c.Leader && lead != "" {
		mark += " " + s.Accent.Render(lead)
	}
	return mark
}

func (s statusText) etcdTable(members []status.Member) string {
	var rows [][]string
	for _, m := range members {
		role := "voter"
		switch {
		case m.Leader:
			role = s.Accent.Render("leader")
		case m.Learner:
			role = s.Warn.Render("learner")
		}
		health, sync := s.Good.Render(s.OK), s.Good.Render("in sync")
		if m.Lag > 0 {
			sync = s.Warn.Render(fmt.Sprintf("%d behind", m.Lag))
		}
		db := fmt.Sprintf("%s, %s in use", look.Bytes(m.DBBytes), look.Bytes(m.InUse))
		if !m.Healthy {
			health, sync, db = s.Bad.Render(s.Fail), s.Dim.Render(s.Rule), s.Dim.Render(s.Rule)
		}
		rows = append(rows, []string{s.Bold.Render(look.Clean(m.Node)), m.ID, role, health, look.Clean(m.Version), db, sync})
	}
	return s.Table([]string{"etcd", "member", "role", "healthy", "version", "database", "log"}, rows)
}
