package node

import (
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
)

// RestartsWorkloads reports whether changes change a static pod, or start or restart a systemd unit that pods depend on.
func RestartsWorkloads(changes []Change) bool {
	return ChangesPods(changes) || slices.ContainsFunc(changes, func(c Change) bool {
		return c.ID.Kind() == KindUnit && !isBackground(c) && (c.Action == Restart || c.Action == Start)
	})
}

// isBackground reports whether c is about a timer, or the firewall or access service. Restarting those disturbs nothing.
func isBackground(c Change) bool {
	return strings.HasSuffix(c.ID.Name(), ".timer") || c.ID.Name() == layout.FirewallService ||
		c.ID.Name() == layout.AccessService
}

// NeedsRollout reports whether a machine must pass a health gate after changes: they restart something, or an
// interrupted run has begun them.
func NeedsRollout(changes []Change) bool {
	return RestartsWorkloads(changes) || IsUnfinished(changes)
}

// IsImage reports whether c adds or updates a container image.
func IsImage(c Change) bool { return c.ID.Kind() == KindImage && c.Action != Delete }

// StartsUnit reports whether changes start a unit that does not run before them.
func StartsUnit(changes []Change, unit ResourceID) bool {
	return slices.ContainsFunc(changes, func(c Change) bool {
		return c.ID == unit && (c.Action == Create || c.Action == Start)
	})
}

// ChangesPods reports whether changes include a static pod.
func ChangesPods(changes []Change) bool {
	return slices.ContainsFunc(changes, func(c Change) bool { return c.ID.StaticPod() != "" })
}

// ChangedPods returns the names of the static pods among changes.
func ChangedPods(changes []Change) (names []string) {
	for _, c := range changes {
		if name := c.ID.StaticPod(); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// ChangesPod reports whether the static pod of that name is among the changes.
func ChangesPod(changes []Change, name string) bool {
	return slices.ContainsFunc(changes, func(c Change) bool { return c.ID == StaticPodID(name) })
}

// RestartsKubelet reports whether changes restart the kubelet.
func RestartsKubelet(changes []Change) bool {
	return slices.ContainsFunc(changes, func(c Change) bool {
		return c.ID == KubeletUnitID && c.Action == Restart
	})
}

// Restarted returns the names of the running static pods and units that changes restart. It leaves out services whose
// restart disturbs nothing.
func Restarted(changes []Change) (names []string) {
	for _, c := range changes {
		switch {
		case c.ID.StaticPod() != "" && c.Action == Update:
			names = append(names, c.ID.StaticPod())
		case c.ID.Kind() == KindUnit && !isBackground(c) && c.Action == Restart:
			names = append(names, strings.TrimSuffix(c.ID.Name(), ".service"))
		}
	}
	return names
}

// DescribeRestarts returns a phrase for a plan that names the static pods and units which changes restart, such as
// "restarts etcd, kubelet".
func DescribeRestarts(changes []Change) string {
	var what []string
	for _, c := range changes {
		switch {
		case c.ID.StaticPod() != "":
			what = append(what, c.ID.StaticPod())
		case c.ID.Kind() == KindUnit && !isBackground(c) && (c.Action == Restart || c.Action == Start):
			what = append(what, strings.TrimSuffix(c.ID.Name(), ".service"))
		}
	}
	if len(what) == 0 && IsUnfinished(changes) {
		return "changed already by a run that was cut off, looked at again"
	}
	if len(what) == 0 {
		return "nothing restarts"
	}
	return "restarts " + strings.Join(what, ", ")
}
