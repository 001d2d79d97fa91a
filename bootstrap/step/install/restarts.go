package install

import (
	"path"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
)

// RestartsWorkloads reports whether changes change a static pod, or start or restart a systemd unit that pods depend on.
func RestartsWorkloads(changes []node.Change) bool {
	return ChangesPods(changes) || slices.ContainsFunc(changes, func(c node.Change) bool {
		return c.ID.Kind() == node.KindUnit && !isBackground(c) && (c.Action == node.Restart || c.Action == node.Start)
	})
}

// isBackground reports whether c is about a timer, or the firewall or access service. Restarting those disturbs nothing.
func isBackground(c node.Change) bool {
	return strings.HasSuffix(c.ID.Name(), ".timer") || c.ID.Name() == layout.FirewallService ||
		c.ID.Name() == layout.AccessService
}

// NeedsRollout reports whether a machine must pass a health gate after changes: they restart something, or an
// interrupted run has begun them.
func NeedsRollout(changes []node.Change) bool {
	return RestartsWorkloads(changes) || node.IsUnfinished(changes)
}

// IsImage reports whether c adds or updates a container image.
func IsImage(c node.Change) bool { return c.ID.Kind() == node.KindImage && c.Action != node.Delete }

// StartsUnit reports whether changes start a unit that does not run before them.
func StartsUnit(changes []node.Change, unit node.ResourceID) bool {
	return slices.ContainsFunc(changes, func(c node.Change) bool {
		return c.ID == unit && (c.Action == node.Create || c.Action == node.Start)
	})
}

// Partial returns s marked as partial. Converging to a partial state deletes nothing, so the machine can still be
// reverted.
func Partial(s node.State) node.State {
	s.Partial = true
	return s
}

// ChangesPods reports whether changes include a static pod.
func ChangesPods(changes []node.Change) bool {
	return slices.ContainsFunc(changes, func(c node.Change) bool { return c.ID.StaticPod() != "" })
}

// ChangedPods returns the names of the static pods among changes.
func ChangedPods(changes []node.Change) (names []string) {
	for _, c := range changes {
		if name := c.ID.StaticPod(); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// ChangesPod reports whether the static pod of that name is among the changes.
func ChangesPod(changes []node.Change, name string) bool {
	return slices.ContainsFunc(changes, func(c node.Change) bool { return c.ID == node.StaticPodID(name) })
}

// RestartsKubelet reports whether changes restart the kubelet.
func RestartsKubelet(changes []node.Change) bool {
	return slices.ContainsFunc(changes, func(c node.Change) bool {
		return c.ID == node.KubeletUnitID && c.Action == node.Restart
	})
}

// WithoutKubelet returns s as a partial state without the kubelet's unit. Converging to it does not start or restart
// the kubelet.
func WithoutKubelet(s node.State) node.State {
	s.Partial = true
	s.Resources = slices.DeleteFunc(slices.Clone(s.Resources), func(r node.Resource) bool {
		return r.ID() == node.KubeletUnitID
	})
	return s
}

// WithoutPods returns s as a partial state without the manifests of static pods.
func WithoutPods(s node.State) node.State {
	s.Partial = true
	s.Resources = slices.DeleteFunc(slices.Clone(s.Resources), func(r node.Resource) bool {
		return r.File != nil && path.Dir(r.File.Path) == layout.Manifests
	})
	return s
}

// DescribeRestarts returns a phrase for a plan that names the static pods and units which changes restart, such as
// "restarts etcd, kubelet".
func DescribeRestarts(changes []node.Change) string {
	var what []string
	for _, c := range changes {
		switch {
		case c.ID.StaticPod() != "":
			what = append(what, c.ID.StaticPod())
		case c.ID.Kind() == node.KindUnit && !isBackground(c) && (c.Action == node.Restart || c.Action == node.Start):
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
