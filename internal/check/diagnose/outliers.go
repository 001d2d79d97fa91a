package diagnose

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
)

// mostOutliers limits the lines that one finding gets.
const mostOutliers = 4

// addOutliers adds to each failure without a known cause the settings in which its machines differ from all others.
// They are evidence and never a finding, because machines may differ for good reasons.
func addOutliers(e *Evidence, all []*finding) {
	outliers := findOutliers(e)
	for _, f := range all {
		if f.cause != nil || f.Warning || f.part.kind == hardware {
			continue
		}
		lines := slices.Clone(outliers[f.Node])
		for _, p := range f.needs {
			if p.kind == firewall || p.kind == containerRuntime || p.kind == cni {
				lines = append(lines, outliers[p.name]...)
			}
		}
		lines = unique(lines)
		f.seen(lines[:min(len(lines), mostOutliers)]...)
	}
}

// findOutliers describes, by machine, each setting whose value only that machine has, while most machines with the
// setting agree on another value.
func findOutliers(e *Evidence) map[string][]string {
	podRanges := map[netip.Prefix]bool{}
	for i := range e.Nodes.Items {
		for _, r := range kube.PodRanges(&e.Nodes.Items[i]) {
			podRanges[r] = true
		}
	}
	holders := map[string]map[string][]string{} // the names of machines, by setting and value
	for i := range e.Machines {
		for name, value := range settingsOf(&e.Machines[i], podRanges) {
			if holders[name] == nil {
				holders[name] = map[string][]string{}
			}
			holders[name][value] = append(holders[name][value], e.Machines[i].Name)
		}
	}
	outliers := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(holders)) {
		usual, ok := majority(holders[name])
		for value, machines := range holders[name] {
			if m := machines[0]; ok && value != usual && len(machines) == 1 {
				outliers[m] = append(outliers[m],
					fmt.Sprintf("%s differs in %s: %s; most have %s", m, name, cmp.Or(value, "none"), cmp.Or(usual, "none")))
			}
		}
	}
	return outliers
}

// majority returns the value that more than half of the machines have.
func majority(holders map[string][]string) (value string, ok bool) {
	total := 0
	for v, machines := range holders {
		if total += len(machines); len(machines) > len(holders[value]) {
			value = v
		}
	}
	return value, 2*len(holders[value]) > total
}

// settingsOf returns all settings of m that can be compared with those of other machines.
func settingsOf(m *Machine, podRanges map[netip.Prefix]bool) node.Settings {
	s := node.Settings{}
	maps.Copy(s, m.Network.Settings)
	for _, p := range m.Services {
		maps.Copy(s, p.Settings)
	}
	var routes []string
	for _, r := range m.Network.Routes {
		switch {
		case r.To.Bits() == 0:
			routes = append(routes, "default route")
		case !podRanges[r.To] && r.Link != "cni0" && !layout.IsFlannelTunnel(r.Link):
			routes = append(routes, fmt.Sprint(r.To, " to ", cmp.Or(r.Link, "a blackhole")))
		}
	}
	if len(routes) > 0 && len(podRanges) > 0 {
		s.SetList("routes", routes)
	}
	return s
}
