package main

import (
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/certs/rotate"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
)

func newCertsExtend() *cobra.Command {
	var flags clusterFlags
	var dryRun, yes bool
	var byHand extendHereFlags
	var signedFile string
	cmd := &cobra.Command{
		Use:   "extend",
		Short: "Sign the CAs again with the same keys, so that they last longer",
		Long: `Extend makes the three CAs valid for the ca_lifetime of the cluster file, from now on. Their keys stay,
so every certificate, kubeconfig and archive stays valid. It also repairs a cluster whose CAs have
expired. It never shortens a CA. Only its issuer can extend an intermediate CA: give that new
certificate with --signed.

Control planes restart one at a time, and so do kubelets and Slipway's own pods. A kubeconfig, or a
pod that reads the CA only once, keeps the former certificate: replace or restart it before that ends.

It shows the plan and asks. You can interrupt it at any moment; run it again to finish.

In a cluster that was made by hand, run it on every machine, control planes first. It then changes
only that machine, does not ask, and names the machines that are left.`,
		Example: "  slipway certs extend -f cluster.hcl",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			var signed []byte
			if signedFile != "" {
				if signed, err = os.ReadFile(signedFile); err != nil {
					return exit.Errorf(exit.Input, "--signed: %w", err)
				}
			}
			c, here, err := flags.localNode(cmd)
			switch {
			case err != nil:
				return err
			case c != nil && dryRun:
				return exit.New(exit.Input, "--dry-run needs a cluster file", "slipway certs list shows when the CAs end")
			case c != nil:
				return extendHere(cmd, o, &flags, c, here, byHand, signed)
			case byHand != extendHereFlags{}:
				return exit.New(exit.Input, "--lifetime and --bundle are for clusters that were made by hand",
					"write ca_lifetime into the pki block of the cluster file, or bundle into its cluster block")
			}
			if c, err = flags.load(); err != nil {
				return err
			}
			return keysCommand{cmd: cmd, out: o, cluster: c, flags: &flags, dryRun: dryRun, yes: yes}.extend(signed)
		},
	}
	flags.add(cmd)
	flags.addKeysInMemory(cmd)
	breakLockFlag(cmd, &flags.breakLock)
	yesFlag(cmd, &yes)
	byHand.add(cmd)
	cmd.Flags().StringVar(&signedFile, "signed", "", "PEM file with new certificates of intermediate CAs, which their issuer has signed")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show the plan")
	return cmd
}

func (k keysCommand) extend(signed []byte) error {
	var e rotate.Extension
	if k.showsPlan() {
		if err := k.query(func(f *fleet.Fleet) (err error) {
			e, err = rotate.PlanExtension(k.cmd.Context(), f, signed)
			return err
		}); err != nil {
			return err
		}
		if len(e.Steps) == 0 {
			k.out.Note("No changes: the CAs are valid until %s. For more, raise ca_lifetime.", e.Until.UTC().Format(time.RFC3339))
			return nil
		}
		if err := k.out.Table(e, []string{"STEP", "DOES"}, stepRows(e.Steps)); err != nil || k.dryRun {
			return err
		}
		if err := k.ask("The CAs will be valid until " + e.Until.UTC().Format(time.RFC3339)); err != nil {
			return err
		}
	}
	if err := k.change(func(f *fleet.Fleet) (err error) {
		e, err = rotate.Extend(k.cmd.Context(), f, signed)
		return err
	}); err != nil {
		return err
	}
	k.out.Note("The CAs are valid until %s. Replace kubeconfigs, and restart pods that use the API, before the former certificates end.",
		e.Until.UTC().Format(time.RFC3339))
	return nil
}
