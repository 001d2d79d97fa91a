// Package images loads, lists and removes the user's container images on nodes that cannot pull from a registry.
package images

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/distribution/reference"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
)

// inputError is a wrong argument.
type inputError struct{ error }

// ExitCode is for exit.Code.
func (inputError) ExitCode() int { return exit.Input }

// reach connects to the named nodes, or to all that run pods if none is named.
func reach(ctx context.Context, f *fleet.Fleet, names []string) error {
	for _, name := range names {
		if !slices.ContainsFunc(f.Cluster.Nodes, func(n config.Node) bool {
			return n.Name == name && n.Role != config.LoadBalancer
		}) {
			return inputError{fmt.Errorf("%s declares no control plane or worker %q", f.Cluster.File, name)}
		}
	}
	if err := f.LoadCerts(); errors.Is(err, statedir.ErrEmpty) { // requests must name the cluster's ID
		if err := fleet.ReachControlPlanes(ctx, f); err != nil && !errors.Is(err, statedir.ErrEmpty) {
			return err
		}
	} else if err != nil {
		return err
	}
	f.Declare(nil) // the control planes that were reached get new connections
	f.Declare(slices.DeleteFunc(slices.Clone(f.Cluster.Nodes), func(n config.Node) bool {
		return n.Role == config.LoadBalancer || len(names) > 0 && !slices.Contains(names, n.Name)
	}))
	return f.RunParallelStage("connect", f.Machines, func(m *fleet.Machine, _ event.Sink) error { return m.Reach(ctx) })
}

// Image is a container image with the nodes that have it.
type Image struct {
	node.ImageInfo
	Nodes []string `json:"nodes"`
}

// List returns the images on the given nodes, sorted by reference. Without nodes, it asks all control planes and
// workers.
func List(ctx context.Context, f *fleet.Fleet, nodes []string) ([]Image, error) {
	if err := reach(ctx, f, nodes); err != nil {
		return nil, err
	}
	var lock sync.Mutex
	found := map[string][]node.ImageInfo{}
	err := f.RunParallelStage("images", f.Machines, func(m *fleet.Machine, _ event.Sink) error {
		held, err := m.Agent.ListImages(ctx)
		lock.Lock()
		defer lock.Unlock()
		found[m.Node.Name] = held
		return err
	})
	out := []Image{}
	for _, m := range f.Machines {
		for _, i := range found[m.Node.Name] {
			at := slices.IndexFunc(out, func(h Image) bool { return h.ImageInfo == i })
			if at < 0 {
				at, out = len(out), append(out, Image{ImageInfo: i})
			}
			out[at].Nodes = append(out[at].Nodes, m.Node.Name)
		}
	}
	slices.SortStableFunc(out, func(a, b Image) int { return strings.Compare(a.Ref, b.Ref) })
	return out, err
}

// fullNames adds the default registry and tag to names that have none.
func fullNames(names []string) (refs []string, err error) {
	for _, name := range names {
		ref, err := reference.ParseDockerRef(name)
		if err != nil {
			return nil, inputError{fmt.Errorf("%q: %w", name, err)}
		}
		refs = append(refs, ref.String())
	}
	return refs, nil
}

// Plan is the plan of [Load] or [Remove]. Its value is the full references of the images.
type Plan = operation.Result[[]string]

// Remove returns the operation that removes the named images from the given nodes, or from all control planes and
// workers if nodes is empty.
func Remove(names, nodes []string) operation.Operation[*Plan] {
	return operation.Returning(operation.Images, func(ctx context.Context, f *fleet.Fleet, p *Plan) (err error) {
		if p.Value, err = fullNames(names); err != nil {
			return err
		}
		held, err := List(ctx, f, nodes)
		for _, image := range held {
			if slices.Contains(p.Value, image.Ref) {
				p.Risks = append(p.Risks, plan.DeleteImages.Each(image.Ref+" is deleted on "+strings.Join(image.Nodes, ", "))...)
			}
		}
		p.Steps = step.OnMachines(f, "images", "the images are deleted", f.Machines,
			func(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
				return m.Agent.RemoveImages(ctx, p.Value, sink)
			})
		return err
	})
}
