package main

import (
	"errors"
	"io/fs"

	"github.com/spf13/cobra"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/bootstrap/certs/list"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/config"
)

func newCertsList() *cobra.Command {
	var flags clusterFlags
	var all bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "Show every certificate, who renews it, and the people who have access",
		Long: `List shows the certificates as the machines have them in files and kubeconfigs, and whether the
ports of the API servers, etcd and the kubelets serve the same. It also shows the CAs, an unfinished
rotation, and the people who have access. Times are UTC.

It changes nothing. It works without an API server, with expired certificates, and with machines
that do not answer. Its exit code is 0 also if it shows problems; slipway status has codes for those.

On a machine that was created or joined by hand, no file is needed. It then lists that machine.`,
		Example: `  slipway certs list -f cluster.hcl
  slipway certs list -f cluster.hcl -o json    with subjects, names and fingerprints`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			klog.SetLogger(klog.Logger{}) // client-go writes to stderr otherwise, about errors that it also returns
			o, err := output(cmd)
			if err != nil {
				return err
			}
			show := func(f *fleet.Fleet) error {
				found, err := list.Read(cmd.Context(), f)
				if err != nil {
					return err
				}
				return o.Certificates(found, all)
			}
			c, here, err := flags.localNode(cmd)
			if err != nil {
				return err
			}
			if here.Role != config.Worker {
				return onCluster(cmd, &flags, show)
			}
			f, err := fleet.New(c, logOf(cmd).orDiscard(), fleet.Options{LocalNode: here.Name, Timeout: flags.timeout})
			if err != nil {
				return err
			}
			defer f.Close()
			return show(f)
		},
	}
	flags.add(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "give each worker its own rows, however many there are")
	return cmd
}

// localNode returns the cluster that this machine was created in or has joined by hand, and its node. The cluster is
// nil if there is none, or if -f names a file.
func (f *clusterFlags) localNode(cmd *cobra.Command) (*config.Cluster, config.Node, error) {
	if _, err := declaration.LoadLocalCluster(fleet.Local{}); cmd.Flags().Changed("file") || errors.Is(err, fs.ErrNotExist) {
		return nil, config.Node{}, nil
	}
	c, here, err := declaration.LoadLocalNode(fleet.Local{})
	return c, here, err
}
