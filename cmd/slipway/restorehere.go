package main

import (
	"errors"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/restore"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/ui"
)

// hereFlags are those of a restore on this very machine.
type hereFlags struct {
	on bool
	restore.LocalOptions
}

func (h *hereFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&h.on, "here", false, "restore on this machine, as the only control plane (default on a control plane of a cluster made by hand)")
	flags.StringVar(&h.Node, "node-name", "", "with --here: the node's name (default: the host's)")
	flags.Var(familyFlag{&h.Address, &h.SecondaryAddress}, "address", "with --here: this machine's address in the cluster, or two for dual-stack (default: the one in the endpoint's network, or that of the default route)")
	flags.StringVar(&h.Kubernetes, "kubernetes", "", "with --here: Kubernetes version, to return to the one before an upgrade (default: the cluster's)")
	flags.StringVar(&h.Bundle, "bundle", "", "with --here: bundle file (default: found beside the program, in . or in ./build)")
	cmd.MarkFlagsMutuallyExclusive("here", "file")
}

// target is the cluster of the file, or the one that this machine itself is to be alone, and the name of its node then.
func (h *hereFlags) target(cmd *cobra.Command, file *clusterFlags, from *restore.Options) (*config.Cluster, string, error) {
	if !h.on && !cmd.Flags().Changed("file") {
		_, _, err := declaration.LoadLocal(fleet.Local{})
		h.on = err == nil || !errors.Is(err, fs.ErrNotExist)
	}
	if !h.on {
		for _, name := range []string{"node-name", "address", "kubernetes", "bundle"} {
			if cmd.Flags().Changed(name) {
				return nil, "", exit.New(exit.Input, "--"+name+" is for a restore on this very machine, with --here; else the file says it", "")
			}
		}
		c, err := file.load()
		if _, missing := os.Stat(file.file); err != nil && !cmd.Flags().Changed("file") && errors.Is(missing, fs.ErrNotExist) {
			return nil, "", exit.New(exit.Input, file.file+" is not here: name the cluster's file with -f, or restore on this very machine, as the only control plane, with --here", "")
		}
		return c, "", err
	}
	if err := needRoot("restore"); err != nil {
		return nil, "", err
	}
	var err error
	if h.Bundle, err = absolute(h.Bundle); err != nil {
		return nil, "", err
	}
	h.Archive = from.Path
	c, here, others, err := h.Cluster()
	if err != nil {
		return nil, "", err
	}
	remembered, err := declaration.LoadTrustedBundles(fleet.Local{})
	if err != nil {
		return nil, "", err
	}
	c.TrustedBundles = file.trusted.plus(remembered)
	from.Others = others
	return c, here, nil
}

// note says how it goes on where other machines joined by themselves.
func (h *hereFlags) note(o *ui.Output, p *restore.Plan) {
	if !h.on {
		return
	}
	if len(p.Gone) > 0 {
		o.Note("This machine is the only control plane. The others are clean, or made so by slipway reset, and join with what slipway join-command --control-plane prints here.")
	}
	o.Note("Workers that find the endpoint follow by themselves: kubectl get nodes shows them. One that does not joins anew: slipway reset --force on it, kubectl delete node here, and join.")
}
