package install

import (
	"path"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
)

// RestartsWorkloads reports whether changes are felt by what runs: static pods and units that start again.
func RestartsWorkloads(changes []node.Change) bool {
	return ChangesPods(changes) || slices.ContainsFunc(changes, func(c node.Change) bool {
		return c.ID.Kind() == node.KindUnit && !IsTimer(c) && (c.Action == node.Restart || c.Action == node.Start)
	})
}

// IsTimer tells timers from what runs: what they start next time is all that changes with them.
func IsTimer(c node.Change) bool { return strings.HasSuffix(c.ID.Name(), ".timer") }

// NeedsRollout reports whether a machine has to come through its changes: it is disturbed by them, or was by those that a run before began.
func NeedsRollout(changes []node.Change) bool {
	return RestartsWorkloads(changes) || node.IsUnfinished(changes)
}

func IsImage(c node.Change) bool { return c.ID.Kind() == node.KindImage && c.Action != node.Delete }

// startsContainerd reports whether containerd does not run before the changes are made.
func startsContainerd(changes []node.Change) bool {
	return slices.ContainsFunc(changes, func(c node.Change) bool {
		return c.ID == node.ContainerdUnitID && (c.Action == node.Create || c.Action == node.Start)
	})
}

// Part is s as a part: what of the machine s no longer has stays, to go back to.
func Part(s node.State) node.State {
	s.Partial = true
	return s
}

func ChangesPods(changes []node.Change) bool {
	return slices.ContainsFunc(changes, func(c node.Change) bool { return c.ID.StaticPod() != "" })
}

// changesPod reports whether the static pod of that name is among the changes.
func changesPod(changes []node.Change, name string) bool {
	return slices.ContainsFunc(changes, func(c node.Change) bool { return c.ID == node.StaticPodID(name) })
}

func RestartsKubelet(changes []node.Change) bool {
	return slices.ContainsFunc(changes, func(c node.Change) bool { return c.ID == node.KubeletUnitID && c.Action == node.Restart })
}

// WithoutKubelet is the State of all but the kubelet's unit. What of it the kubelet reads anew by itself does no harm.
func WithoutKubelet(s node.State) node.State {
	s.Partial = true
	s.Resources = slices.DeleteFunc(slices.Clone(s.Resources), func(r node.Resource) bool { return r.ID() == node.KubeletUnitID })
	return s
}

// WithoutPods is the State of all but the static pods.
func WithoutPods(s node.State) node.State {
	s.Partial = true
	s.Resources = slices.DeleteFunc(slices.Clone(s.Resources), func(r node.Resource) bool { return r.File != nil && path.Dir(r.File.Path) == layout.Manifests })
	return s
}

// DescribeRestarts is what of changes is felt: static pods and units that restart.
func DescribeRestarts(changes []node.Change) string {
	var what []string
	for _, c := range changes {
		switch {
		case c.ID.StaticPod() != "":
			what = append(what, c.ID.StaticPod())
		case c.ID.Kind() == node.KindUnit && !IsTimer(c) && (c.Action == node.Restart || c.Action == node.Start):
			what = append(what, strings.TrimSuffix(c.ID.Name(), ".service"))
		}
	}
	if len(what) == 0 && node.IsUnfinished(changes) {
		return "changed already by a run that was cut off, looked at again"
	}
	if len(what) == 0 {
		return "nothing restarts"
	}
	return "restarts " + strings.Join(what, ", ")
}
