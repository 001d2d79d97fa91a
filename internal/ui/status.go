package ui

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/ui/look"
)

// Status prints the cluster's status as tables of nodes, components, etcd members and problems, or as JSON.
func (o *Output) Status(s *status.Status) error {
	if o.format == JSON {
		return o.document(s)
	}
	_, err := io.WriteString(look.NewSafeWriter(o.out.W), statusText{o.out}.dashboard(s))
	return err
}

// statusText is what is known of a cluster as text.
type statusText struct{ look.Stream }

func (s statusText) dashboard(st *status.Status) string {
	parts := []string{s.headline(st)}
	if st.Operation != "" {
		parts = append(parts, look.Clean(st.Operation)+"\n")
	}
	if st.EndOfLife != "" {
		parts = append(parts, look.Clean(st.EndOfLife)+"\n")
	}
	if len(st.Nodes) > 0 {
		parts = append(parts, s.nodeTable(st.Nodes, st.NodesUnknown))
	}
	if len(st.ControlPlane) > 0 {
		parts = append(parts, s.componentTable(st.ControlPlane))
	}
	if len(st.Etcd) > 0 {
		parts = append(parts, s.etcdTable(st.Etcd))
	}
	if st.Function != nil {
		parts = append(parts, s.function(st.Function))
	}
	if st.Network != nil {
		parts = append(parts, s.network(st.Network))
	}
	if len(st.Certificates) > 0 {
		parts = append(parts, s.certificates(st.Certificates, st.Time))
	}
	if st.Backups != nil {
		parts = append(parts, s.backups(st.Backups, st.Time))
	}
	if problems := append(slices.Clone(st.Problems), untold(st)...); len(problems) > 0 {
		parts = append(parts, problemList(s.Stream, problems))
	}
	return strings.Join(parts, "\n") + s.footnotes(stillSettling, st.Settling)
}

// headline is the cluster in one line.
func (s statusText) headline(st *status.Status) string {
	verdict := health(s.Look, st.Health, string(st.Health))
	ready := 0
	for _, n := range st.Nodes {
		if n.Ready {
			ready++
		}
	}
	about := []string{"Kubernetes " + st.Kubernetes}
	if st.Endpoint != "" {
		about = append(about, "https://"+st.Endpoint)
	}
	if !st.NodesUnknown {
		about = append(about, fmt.Sprintf("%d/%d nodes ready", ready, len(st.Nodes)))
	}
	return fmt.Sprintf("%s  %s  %s\n", s.Bold.Render(look.Clean(st.Cluster)), verdict, s.Dim.Render(strings.Join(about, " "+s.Dot+" ")))
}

// untold returns the components' messages that no problem repeats, as problems. It skips unreachable nodes.
func untold(st *status.Status) []check.Problem {
	var out []check.Problem
	for _, p := range st.ControlPlane {
		if slices.ContainsFunc(st.Nodes, func(n status.Node) bool { return n.Name == p.Node && !n.Reachable }) {
			continue
		}
		for _, col := range componentColumns() {
			c := col.of(p)
			if c == nil || c.Message == "" || slices.ContainsFunc(st.Problems, func(told check.Problem) bool {
				return told.Node == p.Node && strings.Contains(told.Message(), c.Message)
			}) {
				continue
			}
			out = append(out, check.Problem{Node: p.Node, What: col.name + ": " + c.Message})
		}
	}
	return out
}
