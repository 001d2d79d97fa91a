package restore

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// preloadSteps returns the steps that copy programs and images to the machines while the cluster still runs. They
// shorten the outage.
func preloadSteps(f *fleet.Fleet) []plan.Step {
	changed := fleet.WithChanges(f.Machines)
	ready := slices.DeleteFunc(slices.Clone(changed), func(m *fleet.Machine) bool {
		return m.Node.Role == config.Worker && m.Facts.Cluster == ""
	})
	return slices.Concat(
		install.SendStep(f, changed),
		step.If(len(ready) > 0, step.New("images", "images and etcd's tools are installed, which disturbs nothing",
			func(ctx context.Context) error {
				return install.UnpackImages(ctx, f, ready, preloadState)
			}, fleet.Names(ready)...)),
	)
}

// preloadState is the part of m's State that can be installed without disturbing anything. On a machine in use, these
// are images and etcd's tools, which restore the data. On a new machine it is everything but the kubelet and its static
// pods.
func preloadState(m *fleet.Machine) node.State {
	s := install.Partial(m.State)
	fresh := slices.ContainsFunc(m.Changes, func(c node.Change) bool {
		return c.ID == node.KubeletUnitID && c.Action != node.Restart
	})
	s.Resources = slices.DeleteFunc(slices.Clone(s.Resources), func(res node.Resource) bool {
		if fresh {
			return res.ID() == node.KubeletUnitID || res.File != nil && path.Dir(res.File.Path) == layout.Manifests
		}
		return res.Image == nil && (res.Binary == nil || !strings.HasPrefix(path.Base(res.Binary.Path), "etcd"))
	})
	return s
}
