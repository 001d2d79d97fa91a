package declaration

import (
	"context"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// Status is the state of the declaration in the API.
type Status struct {
	Open     bool     // the cluster is open for joining: there is a declaration
	UpToDate bool     // the declaration equals f.Cluster
	Upgrade  *Upgrade // an unfinished upgrade by hand; always nil if the cluster comes from a file
}

// Refresh updates f.Cluster from the declaration in the API. On a machine of the cluster it replaces it, since the machine's own file may be
// outdated. If the cluster comes from a file elsewhere, it only adds the control planes that joined since.
func Refresh(ctx context.Context, f *fleet.Fleet, client *kube.Client) (s Status, err error) {
	kept, err := ConfigMap(ctx, client.Typed)
	if apierrors.IsNotFound(err) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	s.Open = true
	c, err := FromConfigMap(kept, f.Cluster.Bundle)
	if err != nil {
		return s, err
	}
	if f.LocalNode != "" {
		c.StateDir = f.Cluster.StateDir
		f.Cluster, s.UpToDate = c, true
		s.Upgrade, err = ReadUpgrade(kept)
		return s, err
	}
	if f.Cluster, err = withJoined(ctx, f, client, c); err != nil {
		return s, err
	}
	s.UpToDate = kept.Data[components.DeclarationKey] == string(config.Write(f.Cluster))
	return s, nil
}

// withJoined returns f.Cluster with the control planes that joined since: they are declared in the API, and have a Node.
func withJoined(ctx context.Context, f *fleet.Fleet, client *kube.Client, declared *config.Cluster) (*config.Cluster, error) {
	registered, err := client.NodeNames(ctx)
	if err != nil {
		return nil, err
	}
	whole := *f.Cluster
	whole.Nodes = slices.Clone(f.Cluster.Nodes)
	for _, n := range declared.ControlPlanes() {
		known := slices.ContainsFunc(whole.Nodes, func(o config.Node) bool { return o.Name == n.Name })
		if !known && registered[n.Name] {
			whole.Nodes = append(whole.Nodes, n)
		}
	}
	return &whole, nil
}

// RemoveNode removes a node from the declaration, if the cluster is open for joining. api is another control plane than the one that leaves.
func RemoveNode(ctx context.Context, f *fleet.Fleet, api *kube.Client, name string) error {
	s, err := Refresh(ctx, f, api)
	if err != nil || !s.Open {
		return err
	}
	return Change(ctx, api.Typed, func(c *config.Cluster) error {
		c.Nodes = slices.DeleteFunc(c.Nodes, func(n config.Node) bool { return n.Name == name })
		return nil
	})
}

// TryRefresh refreshes f.Cluster on a machine of the cluster, from the first API server that answers. If none does, f.Cluster stays as it
// is. It returns an unfinished upgrade by hand, or nil.
func TryRefresh(ctx context.Context, f *fleet.Fleet) *Upgrade {
	if f.LocalNode == "" {
		return nil
	}
	for _, n := range f.Cluster.ControlPlanes() {
		client, err := f.APIAt(ctx, n.Address)
		if err != nil {
			continue
		}
		if s, err := Refresh(ctx, f, client); err == nil {
			return s.Upgrade
		}
	}
	return nil
}
