package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/bootstrap/certs/list"
	"github.com/slipway/slipway/bootstrap/certs/renew"
	"github.com/slipway/slipway/bootstrap/certs/revoke"
	"github.com/slipway/slipway/bootstrap/certs/rotate"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/upgrade"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check/certificates"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/look"
	"github.com/slipway/slipway/pki"
)

func newCerts() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "certs",
		Short: "Manage certificates, keys and access",
		Long: `These commands work on the cluster's certificates and keys. Use -f to name the cluster file. On a
machine that was created or joined by hand, no file is needed.

The machines renew their certificates by themselves.`,
		Example: `  slipway certs list -f cluster.hcl            every certificate, and the people who have access

  slipway certs renew -f cluster.hcl           renew the machines' certificates now

  slipway certs revoke alice -f cluster.hcl    end a person's access

  slipway certs extend -f cluster.hcl          sign the CAs again, with the same keys
  slipway certs rotate -f cluster.hcl          replace the CAs and the other keys`,
	}
	cmd.AddCommand(newCertsList())

	cmd.AddCommand(newCertsRenew())

	cmd.AddCommand(newCertsRevoke())

	cmd.AddCommand(newCertsExtend(), newCertsRotate())
	return cmd
}

func newCertsList() *cobra.Command {
	var flags clusterFlags
	var full bool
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
			show := func(via *reach.Reach) error {
				found, err := list.Read(cmd.Context(), via)
				if err != nil {
					return err
				}
				return o.Certificates(found, full)
			}
			c, here, err := flags.localNode(cmd)
			if err != nil {
				return err
			}
			if here.Role != config.Worker {
				return onCluster(cmd, &flags, show)
			}
			via, err := reach.New(c, logOf(cmd).orDiscard(), reach.Options{LocalNode: here.Name, Timeout: flags.timeout})
			if err != nil {
				return err
			}
			defer via.Close()
			return show(via)
		},
	}
	flags.add(cmd)
	cmd.Flags().BoolVar(&full, "full", false, "give each worker its own rows, however many there are")
	return cmd
}

// localNode returns the cluster that this machine was created in or has joined by hand, and its node. The cluster is
// nil if there is none, or if -f names a file.
func (f *clusterFlags) localNode(cmd *cobra.Command) (*config.Cluster, config.Node, error) {
	if _, err := declaration.LoadLocalCluster(reach.Local{}); cmd.Flags().Changed("file") || errors.Is(err, fs.ErrNotExist) {
		return nil, config.Node{}, nil
	}
	c, here, err := declaration.LoadLocalNode(reach.Local{})
	return c, here, err
}

func newCertsRenew() *cobra.Command {
	var flags clusterFlags
	cmd := &cobra.Command{
		Use:   "renew [NODE…]",
		Short: "Renew the machines' certificates now",
		Long: `The machines renew their certificates by themselves, when a third of the lifetime or less is left.
Renew does it now, one machine at a time, for the named nodes or for all.

A control plane signs its certificates again and keeps their keys. Nothing restarts there, unless
one had expired. A worker gets new certificates, and its kubelet restarts. Its pods keep running.
Machines that do not answer are skipped, and named at the end.

On a control plane that was made by hand, renew changes only that machine. The former certificates
stay valid until they end. If a key was stolen, use slipway certs rotate.`,
		Example: `  slipway certs renew -f cluster.hcl
  slipway certs renew cp-1 w-2 -f cluster.hcl`,
		Args: asUsed, ValidArgsFunction: declaredNames(&flags),
		RunE: func(cmd *cobra.Command, names []string) error {
			if err := refuseJoinedWorker(cmd); err != nil {
				return err
			}
			r, err := flags.runnerOfEither(cmd)
			if err != nil {
				return err
			}
			r.nodes, r.query = slices.Concat(r.cluster.ControlPlanes(), r.cluster.Workers()), true
			if names, err = flags.chooseNodes(cmd, r.cluster, names); err != nil {
				return err
			}
			p, err := operate(r, renew.Renew(names), nil)
			if err != nil && (p == nil || len(p.Value) == 0) {
				return err
			}
			results := p.Value
			return errors.Join(err, r.out.Value(results, func(w io.Writer) error {
				for _, r := range results {
					if _, err := fmt.Fprintf(w, "%s has renewed %s.\n", r.Node, look.Plural(len(r.Renewed), "certificate")); err != nil {
						return err
					}
				}
				return nil
			}))
		},
	}
	flags.addChange(cmd)
	flags.addSelector(cmd)
	return cmd
}

// refuseJoinedWorker returns an error with the remedy for expired certificates if cmd runs on a worker that joined by
// hand, and names no cluster file.
func refuseJoinedWorker(cmd *cobra.Command) error {
	own, here, err := declaration.LoadLocal(reach.Local{})
	if err != nil || cmd.Flags().Changed("file") || // the command reports err when it loads the cluster
		slices.ContainsFunc(own.ControlPlanes(), func(n config.Node) bool { return n.Name == here }) {
		return nil
	}
	return exit.New(exit.Input, "this machine is a worker, whose kubelet renews its certificates by itself",
		"if they have expired, run `kubectl delete node "+here+"` and `slipway token create --print-join-command` on a control plane, and then "+
			"the printed command here")
}

// revokeFlags are the flags of slipway certs revoke.
type revokeFlags struct {
	clusterFlags
	all, undo, noRestart, restartOnly bool
}

func newCertsRevoke() *cobra.Command {
	var flags revokeFlags
	cmd := &cobra.Command{
		Use:   "revoke PERSON|admin|node/NAME…",
		Short: "End the access of a person, of the administrator or of a worker",
		Long: `Revoke makes the API servers refuse all client certificates of a person, of the administrator or of a
worker. That takes about a second. No apply or reboot gives the access back. Then revoke
restarts the API servers one at a time, which ends open watches and exec sessions. With only one
control plane, the API is away for some seconds. Without a cluster file, only the API server of
this machine restarts.

Revoke asks before it ends the administrator's access. Afterwards, slipway kubeconfig prints a new
kubeconfig, and admin.conf on the control planes is new. Write user/admin for a person of that name.

Revoke does not undo what the holder has created, such as role bindings, tokens or pods. It does not
affect logins by OIDC. It cannot end a certificate in the group system:masters, or the access of
somebody who has the state directory or SSH. End their SSH access, and run slipway certs rotate.`,
		Example: `  slipway certs revoke alice -f cluster.hcl
  slipway certs revoke admin -f cluster.hcl
  slipway certs revoke node/w-3 -f cluster.hcl
  slipway certs revoke --all -f cluster.hcl`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 && !flags.all && !flags.restartOnly || len(args) > 0 && flags.restartOnly {
				return errors.New("name a person, admin or node/NAME; or give --all, or --restart-only alone")
			}
			return nil
		},
		ValidArgsFunction: cobra.FixedCompletions([]string{"admin"}, cobra.ShellCompDirectiveNoFileComp),
		RunE:              flags.run,
	}
	flags.addChange(cmd)
	f := cmd.Flags()
	f.BoolVar(&flags.all, "all", false, "revoke the administrator, and every person that slipway certs list shows")
	f.BoolVar(&flags.undo, "undo", false, "accept the certificates of a node's name again, old ones included")
	f.BoolVar(&flags.noRestart, "no-restart", false, "do not restart the API servers; open streams stay")
	f.BoolVar(&flags.restartOnly, "restart-only", false, "revoke nothing, and only restart the API servers")
	breakLock.sets(cmd, &flags.breakLock)
	cmd.MarkFlagsMutuallyExclusive("all", "undo", "restart-only")
	cmd.MarkFlagsMutuallyExclusive("no-restart", "restart-only")
	return cmd
}

func (flags *revokeFlags) run(cmd *cobra.Command, args []string) error {
	r, err := flags.runnerOfEither(cmd)
	if err != nil {
		return err
	}
	request, err := revoke.Parse(r.cluster, args, flags.all, flags.undo)
	if err != nil {
		return err
	}
	r.nodes, r.query = r.cluster.ControlPlanes(), true
	p, err := operate(r, revoke.Revoke(revoke.Options{Request: request, NoRestart: flags.noRestart, RestartOnly: flags.restartOnly}), nil)
	if p == nil || p.Value.Result == nil && p.Value.Restarted == nil {
		return err
	}
	return errors.Join(err, r.out.Value(p.Value, func(w io.Writer) error {
		_, err := fmt.Fprintln(w, r.out.Call.Text(strings.Join(describeRevocation(p.Value, request), "\n")))
		return err
	}))
}

// describeRevocation returns the answer as lines.
func describeRevocation(r revoke.Outcome, request revoke.Request) (lines []string) {
	add := func(when bool, format string, args ...any) {
		if when {
			lines = append(lines, fmt.Sprintf(format, args...))
		}
	}
	list := func(names []string) string { return strings.Join(names, ", ") }
	if r.Result != nil {
		add(r.Revoked != nil, "Revoked: %s.", list(r.Revoked))
		add(r.Admitted != nil, "Accepted again, with all certificates of the same name: %s.", list(r.Admitted))
		add(r.Enforcing != nil, "The API servers on %s enforce this.", list(r.Enforcing))
		add(r.Pending != nil, "Not confirmed on %s. A control plane enforces it as soon as its etcd member is back.", list(r.Pending))
		add(request.Users != nil && r.Grants == 0, "No kubeconfig of %s is listed, so check the spelling. "+
			"Certificates of the cluster's own CA with that name are denied.", list(request.Users))
		add(r.Admin != "", "The administrator is now %s. `slipway kubeconfig` prints the new kubeconfig.", r.Admin)
		add(request.Nodes != nil && !request.Undo, "Remove %s from the cluster, and change the Secrets that its pods used.", list(request.Nodes))
	}
	add(r.Restarted != nil, "The API servers on %s were restarted, which has ended their open streams.", list(r.Restarted))
	add(len(r.NotRestarted) > 0, "Open streams stay on %s. %s", list(r.NotRestarted), r.Remedies.EndStreams())
	add(r.Result != nil && r.Revoked != nil, "This does not undo what the holder has created, such as role bindings, tokens or pods.\n"+
		"A certificate in the group system:masters cannot be revoked. That needs `slipway certs rotate`.")
	return lines
}

func newCertsRotate() *cobra.Command {
	flags := clusterFlags{installsSecrets: true}
	var options rotate.Options
	var finish bool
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
ends all kubeconfigs of slipway kubeconfig --user. It is the intermediate that the pki block names
in ca_certificate, or else self-signed.

The old keys stay valid until you run it with --finish. That shows what in the cluster still depends
on them, and refuses while any of that would stop working.

You can interrupt it at any moment; run it again to continue. Every control plane must answer.
Up to half of the workers may be down. They get the new keys with a later apply.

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
					"rotate over SSH: `slipway export > cluster.hcl`, check its ssh block, `slipway apply -f cluster.hcl`, "+
						"and `slipway certs rotate -f cluster.hcl`")
			}
			r := flags.runner(cmd, o, c, "")
			r.alwaysAsks = true
			if finish {
				return finishRotation(r, options)
			}
			return rotateKeys(r, options)
		},
	}
	flags.addChange(cmd)
	flags.addKeysInMemory(cmd)
	breakLock.sets(cmd, &flags.breakLock)
	cmd.Flags().BoolVar(&finish, "finish", false, "run the last phase: stop accepting the old keys")
	cmd.Flags().BoolVar(&options.Wait, "wait", false, "with --finish: wait until nothing needs the old keys, at most for --timeout")
	brokenWorkloads.sets(cmd, &options.Force)
	selfSignedCA.sets(cmd, &options.SelfSigned)
	return cmd
}

func rotateKeys(r runner, options rotate.Options) error {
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
	if _, err := operate(r, rotate.Rotate(options), show); err != nil {
		return err
	}
	if _, err := showDependents(r, options.Force); err != nil {
		return err
	}
	r.out.Note("The new keys are in use, and the old ones are still valid. To drop them: `slipway certs rotate --finish`")
	return nil
}

func finishRotation(r runner, options rotate.Options) error {
	if r.dryRun {
		found, err := showDependents(r, options.Force)
		if err != nil || !options.Force && found.Err() != nil {
			return cmp.Or(err, found.Err())
		}
		_, err = operate(r, rotate.Finish(options), nil)
		return err
	}
	p, err := operate(r, rotate.Finish(options), func(*rotate.FinishPlan) error {
		_, err := showDependents(r, options.Force)
		return err
	})
	if err != nil {
		return err
	}
	r.out.Note("The old keys are no longer accepted. Keep the CA hash of new backups beside your identity: %s", p.CAHash)
	return nil
}

// showDependents prints and returns what still uses the old keys. With force, a failure to find out is a warning.
func showDependents(k runner, force bool) (found rotate.Dependents, err error) {
	var r pki.Rotation
	k.query = true
	if _, err = k.follow(func(via *reach.Reach) (err error) {
		r, found, err = rotate.FindDependents(k.cmd.Context(), via)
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
	shown := rotate.Dependents{}
	for _, d := range found {
		d.Remedy = k.out.Call.Text(d.Remedy)
		shown = append(shown, d)
		effect := map[bool]string{true: "stops working", false: "keeps working"}[d.Breaks]
		rows = append(rows, []string{effect, sanitize.Line(d.What + " " + d.Why), sanitize.Line(d.Remedy)})
	}
	if len(rows) > 0 || k.out.Events() != nil {
		err = k.out.Table(shown, []string{"WITHOUT THE OLD KEYS", "WHAT", "REMEDY"}, rows)
	} else {
		k.out.Note("Nothing in the cluster uses the old keys.")
	}
	k.out.Note("Slipway cannot see what is outside the cluster. Tokens and certificates of the old keys stop working there, too.")
	return found, err
}

func newCertsExtend() *cobra.Command {
	flags := clusterFlags{installsSecrets: true}
	var byHand extendHereFlags
	var signedFile string
	cmd := &cobra.Command{
		Use:   "extend",
		Short: "Sign the CAs again with the same keys, so that they last longer",
		Long: `Extend makes the three CAs valid for the ca_lifetime of the cluster file, from now on. Their keys stay,
so every certificate, kubeconfig and backup stays valid. It also repairs a cluster whose CAs have
expired. It never shortens a CA. Only its issuer can extend an intermediate CA: put that new
certificate into the file of ca_certificate, or give it with --signed.

Control planes restart one at a time. Kubelets restart, too, and with a cluster file also Slipway's
own pods. A kubeconfig, or a pod that reads the CA only once, keeps the former certificate: replace
or restart it before that ends.

It shows the plan and asks. You can interrupt it at any moment; run it again to finish.

In a cluster that was made by hand, run it on every machine, control planes first. It then changes
only that machine, and does not ask. A control plane names the machines that are left.`,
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
			case c != nil:
				return extendHere(cmd, o, &flags, c, here, byHand, signed)
			case byHand != extendHereFlags{}:
				return exit.New(exit.Input, "--ca-lifetime and --bundle are for clusters that were made by hand",
					"write ca_lifetime into the pki block of the cluster file, or bundle into its cluster block")
			}
			if c, err = flags.load(); err != nil {
				return err
			}
			return extendOverSSH(flags.runner(cmd, o, c, ""), signed)
		},
	}
	flags.addChange(cmd)
	flags.addKeysInMemory(cmd)
	breakLock.sets(cmd, &flags.breakLock)
	byHand.add(cmd)
	cmd.Flags().StringVar(&signedFile, "signed", "", "PEM file with new certificates of intermediate CAs, which their issuer has signed")
	return cmd
}

func extendOverSSH(r runner, signed []byte) error {
	show := func(e *rotate.Extension) error {
		if len(e.Steps) == 0 {
			return r.out.Table(e, nil, nil)
		}
		return r.out.Table(e, []string{"STEP", "DOES"}, stepRows(e.Steps))
	}
	r.alwaysAsks = true
	e, err := operate(r, rotate.Extend(signed), show)
	if err != nil {
		return err
	}
	switch until := e.Until.UTC().Format(time.RFC3339); {
	case len(e.Steps) == 0:
		r.out.Note("No changes: the CAs are valid until %s. For more, raise ca_lifetime.", until)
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

// extendHereFlags are the flags of slipway certs extend that count only without a cluster file.
type extendHereFlags struct {
	lifetime time.Duration // 0 for the declared one
	bundle   string
}

func (f *extendHereFlags) add(cmd *cobra.Command) {
	durationVar(cmd.Flags(), &f.lifetime, "ca-lifetime", 0, "without a cluster file: how long the CAs last from now (default: ca_lifetime)")
	cmd.Flags().StringVar(&f.bundle, "bundle", "",
		"without a cluster file: bundle of the version that runs (default: found beside the program, in ., ./build or ~/.cache/slipway/bundles)")
}

// extendHere is slipway certs extend on the machine here of the cluster c, which was made by hand.
func extendHere(
	cmd *cobra.Command, o *ui.Output, flags *clusterFlags, c *config.Cluster, here config.Node, own extendHereFlags, signed []byte,
) (err error) {
	lifetime, bundle := own.lifetime, own.bundle
	klog.SetLogger(klog.Logger{}) // client-go's elections write to stderr otherwise
	if lifetime != 0 && (lifetime < 10*time.Minute || lifetime > 100*365*24*time.Hour) {
		return wrongFlags(fmt.Errorf("--ca-lifetime is %s: expected between 10m and 36500d", lifetime))
	}
	c.TrustedBundles = flags.trusted.plus(c.TrustedBundles)
	if bundle != "" {
		if c.Bundle, err = filepath.Abs(bundle); err != nil {
			return err
		}
	}
	r := newRunner(cmd, o, c, here.Name, flags.timeout)
	r.nodes = []config.Node{here}
	p, err := operate(r, upgrade.Extend(lifetime, signed), nil)
	if err != nil {
		return err
	}
	return o.Text(func(w io.Writer) error {
		_, err := io.WriteString(w, o.Call.Text(describeExtension(here, p.Value)))
		return err
	})
}

// describeExtension returns the lines that say what has happened on the machine here, and what to do next.
func describeExtension(here config.Node, e upgrade.Extended) string {
	text := "The CAs on " + here.Name + " are valid until " + e.Expires.UTC().Format(time.DateTime) + " UTC.\n"
	if !e.Changed {
		text = "No changes. " + text
	}
	switch {
	case e.NoAPI:
		return text + "No API server is ready yet. Run `slipway certs extend` on the other control planes, and then here again.\n"
	case here.Role != config.ControlPlane:
		return text
	case len(e.ControlPlanes)+len(e.Workers) == 0:
		text += "Every machine has them.\n"
	}
	if len(e.ControlPlanes) > 0 {
		text += "Run `slipway certs extend` on these control planes, one after the other: " + sanitize.JoinWithAnd(e.ControlPlanes) + "\n"
	}
	if len(e.Workers) > 0 {
		text += "Run `slipway certs extend` on these workers: " + certificates.NameSome(e.Workers) + "\n"
	}
	if e.Signed {
		text += "Before the former end of the CAs, hand out new kubeconfigs, and restart pods that use the API.\n"
	}
	return text
}
