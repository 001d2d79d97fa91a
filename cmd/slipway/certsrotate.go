package main

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/certs/rotate"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/pki"
)

func newCertsRotate() *cobra.Command {
	var flags clusterFlags
	var options rotate.Options
	var finish, onlyPlan bool
	var names []string
	for _, key := range pki.Keys() {
		names = append(names, string(key))
	}
	cmd := &cobra.Command{
		Use:   "rotate [KEY...]",
		Short: "Replace the CAs, the service-account key and the encryption key",
		Long: `Rotate replaces the named keys, or all five: kubernetes-ca, etcd-ca, front-proxy-ca, service-account
and encryption. It shows a plan and asks. All machines first learn to trust the new keys, and then
use them. Control planes restart one at a time. Your pods keep running. A new kubernetes-ca first
ends all kubeconfigs of slipway kubeconfig --user.

The old keys stay valid until you run it with --finish. That shows what still depends on them, and
refuses while something would stop working.

You can interrupt it at any moment; run it again to continue. Every control plane must answer.
Workers that do not are skipped, and get the new keys with a later apply.

New keys travel only over SSH. For a cluster made by hand, slipway export writes the cluster file.`,
		Example: `  slipway certs rotate -f cluster.hcl                      replace all keys
  slipway certs rotate encryption -f cluster.hcl           replace one
  slipway certs rotate --finish --dry-run -f cluster.hcl   show what still uses the old keys
  slipway certs rotate --finish -f cluster.hcl             drop the old keys`,
		Args:      cobra.ArbitraryArgs,
		ValidArgs: names,
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, name := range args {
				if !slices.Contains(names, name) {
					return exit.Errorf(exit.Input, "the cluster has no key %q: expected one of %s", name, strings.Join(names, ", "))
				}
				options.Keys = append(options.Keys, pki.Key(name))
			}
			switch {
			case finish && len(args) > 0:
				return exit.New(exit.Input, "--finish drops all old keys of the rotation", "name no key")
			case !finish && options.Wait:
				return exit.New(exit.Input, "--wait belongs to the last phase", "add --finish")
			}
			o, err := output(cmd)
			if err != nil {
				return err
			}
			c, here, err := flags.which(cmd)
			if err != nil {
				return err
			}
			if here != "" {
				return exit.New(exit.Input, "new keys must not pass through the cluster, where a thief of the old ones could read them",
					"rotate over SSH: slipway export > cluster.hcl, check its ssh block, slipway apply -f cluster.hcl, "+
						"and slipway certs rotate -f cluster.hcl")
			}
			r := flags.runner(cmd, o, c, "")
			r.alwaysAsks = true
			if finish {
				return finishRotation(r, options, onlyPlan)
			}
			return rotateKeys(r, options, onlyPlan)
		},
	}
	flags.add(cmd)
	flags.addKeysInMemory(cmd)
	cmd.Flags().BoolVar(&flags.breakLock, "break-lock", false, takeLockUsage)
	yesFlag(cmd, &flags.yes)
	cmd.Flags().BoolVar(&onlyPlan, "dry-run", false, "only show the plan, or with --finish what depends on the old keys")
	cmd.Flags().BoolVar(&finish, "finish", false, "run the last phase: stop accepting the old keys")
	cmd.Flags().BoolVar(&options.Wait, "wait", false, "with --finish: wait until nothing needs the old keys, at most for --timeout")
	cmd.Flags().BoolVar(&options.Force, "force", false,
		"go on although health gates or requests to the API fail; with --finish, also although something needs the old keys")
	return cmd
}

func rotateKeys(r runner, options rotate.Options, onlyPlan bool) error {
	show := func(p *rotate.Plan) error {
		var rows [][]string
		for _, phase := range p.Phases {
			rows = append(append(rows, []string{phase.Name, "", phase.Does}), stepRows(phase.Steps, "")...)
		}
		err := r.out.Table(p, []string{"PHASE", "STEP", "DOES"}, rows)
		for _, text := range p.Notes {
			r.out.Warn("%s", text)
		}
		return err
	}
	if onlyPlan {
		p, err := dryRun(r, rotate.Rotate(options))
		if err != nil {
			return err
		}
		return show(p)
	}
	if _, err := operate(r, rotate.Rotate(options), show); err != nil {
		return err
	}
	if _, err := showDependents(r, options.Force); err != nil {
		return err
	}
	r.out.Note("The new keys are in use, and the old ones are still valid. To drop them: slipway certs rotate --finish -f %s", r.cluster.File)
	return nil
}

func finishRotation(r runner, options rotate.Options, onlyPlan bool) error {
	if onlyPlan {
		found, err := showDependents(r, false)
		return cmp.Or(err, found.Err())
	}
	_, err := operate(r, rotate.Finish(options), func(*operation.Plan) error {
		_, err := showDependents(r, options.Force)
		return err
	})
	if err != nil {
		return err
	}
	r.out.Note("The old keys are no longer accepted. Make a new archive, and store its CA hash: slipway etcd backup -f %s", r.cluster.File)
	return nil
}

// showDependents prints and returns what still uses the old keys. With force, a failure to find out is a warning.
func showDependents(k runner, force bool) (found rotate.Dependents, err error) {
	var r pki.Rotation
	k.query = true
	if _, err = k.follow(func(f *fleet.Fleet) (err error) {
		r, found, err = rotate.FindDependents(k.cmd.Context(), f)
		return err
	}); err != nil {
		if force && r.Phase == pki.Issuing {
			k.out.Warn("%s", err)
			return nil, nil
		}
		return nil, err
	}
	if r.Phase != pki.Issuing {
		k.out.Note("No rotation is waiting for its last phase.")
		return nil, nil
	}
	var rows [][]string
	for _, d := range found {
		effect := map[bool]string{true: "stops working", false: "keeps working"}[d.Breaks]
		rows = append(rows, []string{effect, sanitize.Line(d.What + " " + d.Why), sanitize.Line(d.Remedy)})
	}
	if len(rows) > 0 || k.out.Events() != nil {
		err = k.out.Table(append(rotate.Dependents{}, found...), []string{"WITHOUT THE OLD KEYS", "WHAT", "REMEDY"}, rows)
	} else {
		k.out.Note("Nothing in the cluster uses the old keys.")
	}
	k.out.Note("Slipway cannot see what is outside the cluster. Tokens and certificates of the old keys stop working there, too.")
	return found, err
}
