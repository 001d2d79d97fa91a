package main

import (
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/local/upgrade"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui"
)

func newUpgradePlan() *cobra.Command {
	var flags byHand
	var full bool
	cmd := &cobra.Command{
		Use:   "plan [VERSION]",
		Short: "Show the possible versions, or the steps of an upgrade",
		Long: `Without a version, plan shows the versions to which the cluster can be upgraded, and whether their
bundles are found. With a version, it checks the whole cluster as an upgrade would. It shows what
would change on this control plane, file by file, and what to run on which machine afterwards.
During an upgrade, it shows what is left. It changes nothing.

Exit code 0 if there is nothing to upgrade, 2 if there is, 3 if the version is not possible, 4 if a
machine is unfit.`,
		Example: `  slipway upgrade plan
  slipway upgrade plan VERSION --bundle slipway-VERSION-amd64.bundle`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			c, here, err := flags.controlPlane("upgrade plan")
			if err != nil {
				return err
			}
			version := ""
			if len(args) > 0 {
				version = strings.TrimPrefix(args[0], "v")
			}
			var possible upgrade.Versions
			var p *plan.Plan
			_, err = followOn(o, c, flags.timeout, "upgrade plan", true, viewHere(here.Name), func(r *fleet.Fleet) (err error) {
				if version == "" {
					if possible, err = upgrade.New(r).ListVersions(cmd.Context()); err != nil || possible.UnderWay == "" {
						return err
					}
				}
				p, err = upgrade.New(r).Describe(cmd.Context(), version)
				return err
			})
			if err != nil {
				return err
			}
			pending := possible.CanUpgrade()
			if p == nil {
				err = showPossible(o, possible)
			} else {
				pending = len(p.Steps) > 0
				err = o.Plan(p, full)
			}
			if err != nil || !pending {
				return err
			}
			return quietExit(exit.Changes)
		},
	}
	flags.add(cmd)
	cmd.Flags().BoolVar(&full, "full", false, "show every change and complete diffs")
	return cmd
}

// showPossible answers with the versions that the cluster can go to.
func showPossible(o *ui.Output, u upgrade.Versions) error {
	if len(u.Versions) == 0 {
		return o.Value(u, func(w io.Writer) error {
			_, err := io.WriteString(w, "The cluster runs Kubernetes "+u.From+", the newest that this slipway knows.\n")
			return err
		})
	}
	var rows [][]string
	for _, v := range u.Versions {
		how, found := "slipway upgrade plan "+v.Version, v.Bundle
		if v.After != "" {
			how = "after " + v.After
		}
		if found == "" {
			found = "not found here: name it with --bundle"
		}
		rows = append(rows, []string{v.Version, found, how})
	}
	if err := o.Text(func(w io.Writer) error {
		_, err := io.WriteString(w, "The cluster runs Kubernetes "+u.From+".\n\n")
		return err
	}); err != nil {
		return err
	}
	return o.Table(u, []string{"VERSION", "BUNDLE", "HOW"}, rows)
}
