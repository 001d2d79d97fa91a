package declaration

import (
	"context"
	"errors"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// Status is what [Refresh] found out about the declaration in the API.
type Status struct {
	Open     bool     // the cluster is open for joining: there is a declaration
	UpToDate bool     // the declaration equals f.Cluster
	Upgrade  *Upgrade // an unfinished upgrade by hand; always nil if the cluster comes from a file
}

// Refresh updates f.Cluster from the declaration in the API. If the command runs on a cluster node, the declaration
// replaces f.Cluster, because the local file may be outdated, and f.Certs follows an extension of the CAs.
// Otherwise Refresh only adds the control planes that
// joined by hand. It returns the zero [Status] if the cluster is not open for joining.
func Refresh(ctx context.Context, f *fleet.Fleet, client *kube.Client) (s Status, err error) {
	cm, err := GetConfigMap(ctx, client.Typed)
	if apierrors.IsNotFound(err) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	s.Open = true
	c, err := FromConfigMap(cm, f.Cluster.Bundle)
	if err != nil {
		return s, err
	}
	if f.LocalNode != "" {
		c.StateDir = f.Cluster.StateDir
		f.Cluster, s.UpToDate = c, true
		s.Upgrade, err = ReadUpgrade(cm)
		return s, errors.Join(err, FollowExtension(cm, f.Certs))
	}
	if f.Cluster, err = withJoined(ctx, f, client, c); err != nil {
		return s, err
	}
	s.UpToDate = cm.Data[components.DeclarationKey] == string(config.Write(f.Cluster))
	return s, nil
}

// withJoined returns a copy of f.Cluster plus the control planes that joined by hand: those of declared that have a
// Node.
func withJoined(
	ctx context.Context, f *fleet.Fleet, client *kube.Client, declared *config.Cluster,
) (*config.Cluster, error) {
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

// RemoveNode refreshes f.Cluster and then removes the named node from the declaration in the API. api must not be
// served by that node. It does nothing if the cluster is not open for joining.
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

// TryRefresh calls [Refresh] with the first API server that answers, and returns the unfinished upgrade by hand, or
// nil. It ignores errors, and does nothing unless the command runs on a cluster node.
func TryRefresh(ctx context.Context, f *fleet.Fleet) *Upgrade {
	if f.LocalNode == "" {
		return nil
	}
	for _, n := range f.Cluster.ControlPlanes() {
		client, err := f.ConnectReadyAPI(ctx, n.Address)
		if err != nil {
			continue
		}
		if s, err := Refresh(ctx, f, client); err == nil {
			return s.Upgrade
		}
	}
	return nil
}
