package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/base/exit"
)

// errFolderInit is init typed as in Terraform, where it prepares a folder. Here it would turn the operator's own machine into a control plane.
var errFolderInit = exit.Wrap(usageError(errors.New("slipway init creates a cluster on this very machine, and not the one that cluster.hcl describes"),
	"slipway apply creates that one, over SSH, and needs no init. To create a cluster on this machine, run init in another folder, or name the file that declares this machine: slipway init -f FILE")).WithCode(exit.Input)

// initArguments refuses a cluster file as an argument.
func initArguments(cmd *cobra.Command, args []string) error {
	if len(args) > 0 && filepath.Ext(args[0]) == ".hcl" {
		return errFolderInit
	}
	return asUsed(cmd, args)
}

// guardInit refuses an init without any flag beside a cluster file, unless it goes on with one that was begun.
func guardInit(cmd *cobra.Command) error {
	flags := false
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) { flags = flags || given(f) })
	if flags {
		return nil
	}
	if _, err := os.Stat("cluster.hcl"); err != nil {
		return nil //nolint:nilerr // there is none to be mistaken for
	}
	if _, _, err := declaration.LoadLocal(fleet.Local{}); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errFolderInit
}
