package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/drill"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/drill/report"
	"github.com/slipway/slipway/internal/ui"
)

func newDrillUpgrade() *cobra.Command {
	var flags drillFlags
	var to, from string
	var write bool
	cmd := &cobra.Command{
		Use:   "upgrade --to VERSION",
		Short: "Upgrade the cluster under load, and report what clients noticed",
		Long: `Drill upgrade upgrades Kubernetes as apply does, while load runs through the cluster's endpoint and
through kube-proxy of every node. This is a real upgrade: afterwards the cluster runs the new
version. The cluster file is not changed; write the new version into it before the next plan or
apply, or give --write.

Goals: no outage over one second, fewer than 0.1 % of requests failed, none failed again after one
retry, no acknowledged write lost, no event missed by a watch, no object lost or changed. Exit code
0 if all are met, 7 if the upgrade succeeded and a goal was missed, otherwise as apply.

If it is interrupted, it stops the load, removes its objects, and writes the report. The next apply
or drill continues the upgrade.`,
		Example: `  slipway drill upgrade -f cluster.hcl --to VERSION --report upgrade.html
  slipway drill upgrade -f cluster.hcl --to VERSION --agree prod --write`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.check(); err != nil {
				return err
			}
			c, file, err := flags.loadAt(to, from)
			if err != nil {
				return err
			}
			report, err := flags.run(cmd, c, "upgrade", fleet.Options{}, func(r *fleet.Fleet) (*report.Report, error) { return drill.Upgrade(cmd.Context(), r, flags.how) })
			if report == nil || report.Failure != "" || file.Kubernetes == to {
				return err
			}
			o, outErr := output(cmd)
			return errors.Join(err, outErr, tellVersion(o, c, file, write))
		},
	}
	flags.add(cmd)
	durationVar(cmd.Flags(), &flags.how.Baseline, "calm", 5*time.Second, "how long to measure before and after the change")
	cmd.Flags().StringVar(&to, "to", "", "the version of Kubernetes to upgrade to")
	cmd.Flags().StringVar(&from, "bundle", "", "the bundle of that version (default: beside the one that the file names)")
	cmd.Flags().BoolVar(&write, "write", false, "write the new version into the cluster file after the upgrade")
	_ = cmd.MarkFlagRequired("to") // these fail only for a flag that does not exist
	_ = cmd.MarkFlagFilename("bundle", "bundle")
	_ = cmd.RegisterFlagCompletionFunc("to", cobra.FixedCompletions(kubeversion.Known().Maintained().Newest(), cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

// tellVersion sees to it that the file and the cluster c agree again, or says how.
func tellVersion(o *ui.Output, c, file *config.Cluster, write bool) error {
	line, bundle := c.Places.Kubernetes.Start.Line, ""
	if file.Bundle != "" && file.Bundle != c.Bundle {
		bundle = fmt.Sprintf(" Its bundle is that of %s still: name that of %s, or none, and it is looked for.", file.Kubernetes, c.Kubernetes)
	}
	if write {
		if err := c.WriteVersion(c.Kubernetes); err != nil {
			return fmt.Errorf("the cluster runs %s now, and its file could not be changed: %w", c.Kubernetes, err)
		}
		o.Note("%s line %d says kubernetes = %q now.%s", c.File, line, c.Kubernetes, bundle)
		return nil
	}
	o.Note("The cluster runs %s now, and %s line %d still says %s: write kubernetes = %q there before the next plan or apply.%s", c.Kubernetes, c.File, line, file.Kubernetes, c.Kubernetes, bundle)
	return nil
}

// loadAt reads the file with another version in the place of the one that it declares, and as it is.
func (f *drillFlags) loadAt(to, from string) (c, file *config.Cluster, err error) {
	if err := kubeversion.Known().Check(to); err != nil {
		return nil, nil, exit.Errorf(exit.Input, "--to: %w", err)
	}
	if file, err = f.load(); err != nil {
		return nil, nil, err
	}
	options := config.LoadOptions{Vars: f.vars, VarFiles: f.varFiles, Kubernetes: to, Bundle: from}
	if from != "" {
		if options.Bundle, err = filepath.Abs(from); err != nil {
			return nil, nil, err
		}
	} else if file.Kubernetes != to && file.Bundle != "" { // that of the version which the file declares
		if options.Bundle, err = bundle.Find(filepath.Dir(file.Bundle), "", to, bundle.AnyArch); err != nil {
			return nil, nil, exit.Errorf(exit.Input, "%w; or name it: --bundle FILE", err)
		}
	}
	if c, err = config.Read(f.file, options); err != nil {
		return nil, nil, exit.Wrap(err).WithCode(exit.Input)
	}
	c.TrustedBundles = file.TrustedBundles
	return c, file, nil
}
