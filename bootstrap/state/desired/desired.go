// Package desired gathers the inputs of a cluster's desired state, and compares machines with that state.
// Package components computes the state from the inputs, without I/O.
package desired

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// Input returns all that the desired state is computed from, apart from credentials: the cluster file, the keys, the
// bundle, and the facts of f's machines. entries are the settings with which etcd's members first started; the result
// shares that map. The bundle must be open. Input does no I/O.
func Input(f *fleet.Fleet, entries map[string]components.EtcdEntry) *components.Input {
	planes := f.ControlPlanes()
	in := &components.Input{
		Cluster: f.Cluster, Certs: f.Certs, Payload: Payload(f.Bundle.Manifest()), Members: entries,
		Facts: map[string]node.Facts{}, Copy: fleet.IsCopy(f), Unreachable: fleet.SkipDisconnected(f),
		ByHand: f.LocalNode != "",
		// API servers that kubeadm still manages could not read encrypted Secrets.
		WritesPlaintext: len(planes) > 1 &&
			slices.ContainsFunc(planes, func(m *fleet.Machine) bool { return m.FromKubeadm }),
	}
	in.Payload.CRDs = f.Bundle.CRDs()
	for _, m := range f.Machines {
		in.Facts[m.Node.Name] = m.Facts
		if m.ConnectErr != nil {
			in.Unreachable = append(in.Unreachable, m.Node.Name)
		}
	}
	return in
}

// Read returns [Input] with the programs for each architecture, and the credentials that the cluster file names.
// It reads them from the operator's files. It also asks the control planes for the files of their flags.
func Read(ctx context.Context, f *fleet.Fleet, entries map[string]components.EtcdEntry) (_ *components.Input, err error) {
	platforms, err := readPlatforms(f)
	if err != nil {
		return nil, err
	}
	in := Input(f, entries)
	in.Platforms = platforms
	if in.ObjectStore, err = ReadObjectStore(f.Cluster); err != nil {
		return nil, err
	}
	if in.Logins.Registries, err = registryPasswords(f.Cluster); err != nil {
		return nil, err
	}
	if in.Logins.BMCs, err = readBMCs(f); err != nil {
		return nil, err
	}
	if err := readFlagFiles(ctx, f, in); err != nil {
		return nil, err
	}
	in.Logins.Routers, err = routerPasswords(f.Cluster)
	return in, err
}

// WithNodes returns a copy of in whose cluster also has these nodes.
func WithNodes(in *components.Input, nodes []config.Node) *components.Input {
	out, c := *in, *in.Cluster
	c.Nodes, out.Cluster = slices.Concat(c.Nodes, nodes), &c
	out.Unreachable = slices.Clone(in.Unreachable)
	for _, n := range nodes { // there are no facts of them, which must not count as having no resolvers
		out.Unreachable = append(out.Unreachable, n.Name)
	}
	return &out
}

// Compare sets m.State to what in says about m, and m.Changes to how the machine differs from it.
func Compare(ctx context.Context, in *components.Input, m *fleet.Machine) error {
	wanted, err := in.State(m.Node)
	if err != nil {
		return err
	}
	// After an interrupted takeover the machine belongs to this cluster already, and knows whether it was kubeadm's.
	wanted.TakeOver = m.FromKubeadm || in.TakingOver && m.Facts.Cluster != ""
	return m.Diff(ctx, wanted)
}

// CompareAll calls [Compare] for all of f's machines in parallel, as the stage "diff".
func CompareAll(ctx context.Context, f *fleet.Fleet, in *components.Input) error {
	return f.RunParallelStage("diff", f.Machines, func(m *fleet.Machine, _ event.Sink) error { return Compare(ctx, in, m) })
}
