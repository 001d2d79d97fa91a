package rollout

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// containerdSkip returns the minor versions of containerd on m before and after its changes, such as "2.2 to 2.4", if
// upstream does not support that step. Otherwise it returns "".
func (r *Rollout) containerdSkip(m *reach.Machine) string {
	i := slices.IndexFunc(r.Nodes.All, func(n corev1.Node) bool { return n.Name == m.Node.Name })
	if i < 0 || !slices.ContainsFunc(m.Changes, func(c node.Change) bool { return c.ID == node.ContainerdUnitID }) {
		return ""
	}
	b, err := m.Bundle()
	if err != nil { // the changes were computed from it
		return ""
	}
	from, to := strings.TrimPrefix(r.Nodes.All[i].Status.NodeInfo.ContainerRuntimeVersion, "containerd://"), b.Manifest().Versions["containerd"]
	if containerdSupports(from, to) {
		return ""
	}
	return minorIn(from) + " to " + minorIn(to)
}

// containerdSupports reports whether one version of containerd may follow the other under running containers: it is the
// next minor version, or the next with long-term support. An unknown version counts as supported.
//
// https://github.com/containerd/containerd/blob/v2.4.4/RELEASES.md#upgrade-path
func containerdSupports(from, to string) bool {
	was, will := minorIn(from), minorIn(to)
	steps := kubeversion.MinorsBetween(was+".0", will+".0")
	return was == "" || will == "" || -1 <= steps && steps <= 1 ||
		slices.Contains([]string{"1.6 2.0", "1.7 2.0", "1.7 2.3", "2.0 2.3", "2.3 2.6"}, was+" "+will)
}

// minorIn returns the minor version, or "". Debian's builds end in such as "~ds1".
func minorIn(version string) string {
	return kubeversion.MinorOf(strings.ReplaceAll(version, "~", "-"))
}

// ContainerdWarnings returns a warning for each step of containerd's version that upstream does not support.
func (r *Rollout) ContainerdWarnings() (warnings []string) {
	names := map[string][]string{}
	for _, m := range r.Via.Machines {
		if skip := r.containerdSkip(m); skip != "" {
			names[skip] = append(names[skip], m.Node.Name)
		}
	}
	remedy := "so the pods are drained first"
	if !r.hasOtherNodes() {
		remedy = "and the only node cannot be drained: reboot it afterwards"
	}
	for _, skip := range slices.Sorted(maps.Keys(names)) {
		warnings = append(warnings, fmt.Sprintf("containerd goes from %s on %s. Its makers do not support that step, %s", skip, plan.Names(names[skip]), remedy))
	}
	return warnings
}
