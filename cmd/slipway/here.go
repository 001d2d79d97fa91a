package main

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
)

// which is the cluster that -f names, or else the one that this machine itself keeps, and here then the machine's name in it.
func (f *clusterFlags) which(cmd *cobra.Command) (c *config.Cluster, here string, err error) {
	own, here, err := declaration.LoadLocal(fleet.Local{})
	switch {
	case cmd.Flags().Changed("file") || errors.Is(err, fs.ErrNotExist):
		c, err = f.load()
		return c, "", err
	case err != nil:
		return nil, "", err
	}
	if !slices.ContainsFunc(own.ControlPlanes(), func(n config.Node) bool { return n.Name == here }) {
		return nil, "", exit.Errorf(exit.Input, "this machine is a worker, and holds no keys of the cluster: run this on %s, or name the cluster's file with -f", own.ControlPlanes()[0].Name)
	}
	own.TrustedBundles = f.trusted.plus(own.TrustedBundles)
	return own, here, nil
}

// viewHere returns the options of a command that only reads, on the machine that here names, or on none.
func viewHere(here string) fleet.Options { return fleet.Options{LocalNode: here, ReadOnly: true} }

// onCluster runs a short query on the cluster that -f names, or else on the one that this machine keeps.
func onCluster(cmd *cobra.Command, flags *clusterFlags, work func(*fleet.Fleet) error) error {
	return onClusterWith(cmd, flags, true, logOf(cmd).orDiscard(), work)
}

// onClusterWith is onCluster for a command that locks the state directory, unless readOnly is set. The fleet sends its
// events to sink.
func onClusterWith(
	cmd *cobra.Command, flags *clusterFlags, readOnly bool, sink event.Sink, work func(*fleet.Fleet) error,
) error {
	c, here, err := flags.which(cmd)
	if err != nil {
		return err
	}
	r, err := fleet.Open(c, sink, fleet.Options{LocalNode: here, ReadOnly: readOnly, Timeout: flags.timeout})
	if err != nil {
		return err
	}
	defer r.Close()
	return work(r)
}
