package main

import (
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/certs/rotate"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/plan"
)

func newCertsExtend() *cobra.Command {
	var flags clusterFlags
	var onlyPlan bool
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
			case c != nil && onlyPlan:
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
			return extendOverSSH(flags.runner(cmd, o, c, ""), signed, onlyPlan)
		},
	}
	flags.add(cmd)
	flags.addKeysInMemory(cmd)
	breakLockFlag(cmd, &flags.breakLock)
	yesFlag(cmd, &flags.yes)
	byHand.add(cmd)
	cmd.Flags().StringVar(&signedFile, "signed", "", "PEM file with new certificates of intermediate CAs, which their issuer has signed")
	cmd.Flags().BoolVar(&onlyPlan, "dry-run", false, "only show the plan")
	return cmd
}

func extendOverSSH(r runner, signed []byte, onlyPlan bool) (err error) {
	show := func(e *rotate.Extension) error { return r.out.Table(e, []string{"STEP", "DOES"}, stepRows(e.Steps)) }
	r.alwaysAsks = true
	var e *rotate.Extension
	if onlyPlan {
		e, err = dryRun(r, rotate.Extend(signed))
	} else {
		e, err = operate(r, rotate.Extend(signed), show)
	}
	if err != nil {
		return err
	}
	switch until := e.Until.UTC().Format(time.RFC3339); {
	case len(e.Steps) == 0:
		r.out.Note("No changes: the CAs are valid until %s. For more, raise ca_lifetime.", until)
	case onlyPlan:
		return show(e)
	default:
		r.out.Note("The CAs are valid until %s. Replace kubeconfigs, and restart pods that use the API, before the former certificates end.", until)
	}
	return nil
}

// stepRows returns a row for each step, with its name and what it does after the cells in before.
func stepRows(steps []plan.Step, before ...string) (rows [][]string) {
	for _, s := range steps {
		does := s.Does
		if len(s.Nodes) > 0 {
			does = strings.Join(sanitize.Lines(s.Nodes, 5), ", ") + ": " + does
		}
		rows = append(rows, append(slices.Clone(before), s.Name, does))
	}
	return rows
}
