package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/certs/revoke"
	"github.com/slipway/slipway/bootstrap/kubeconfig"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/pki"
)

// kubeconfigFlags say whose access is wanted, and where it goes.
type kubeconfigFlags struct {
	clusterFlags
	person   pki.User // without a name for the administrator
	lifetime time.Duration
	out      string
	merge    bool
}

func newKubeconfig() *cobra.Command {
	flags := kubeconfigFlags{clusterFlags: clusterFlags{noSSHFiles: true}}
	cmd := &cobra.Command{
		Use:   "kubeconfig",
		Short: "Print the administrator's kubeconfig, or with --user a new one for a person",
		Long: `Kubeconfig prints the administrator's kubeconfig from the state directory. If that has no keys, or
the cluster refuses them after a revocation or a rotation, it asks the control planes by SSH. On a
control plane that was created or joined by hand, no file is needed.

With --user it creates access for one person: a new client certificate with that name and these
groups. It gives no rights; bind roles to the name or to a group. The private key is only in the
kubeconfig. This connects to the control planes, which keep a list of these certificates.
slipway certs list shows it, and slipway certs revoke ends a person's access.

With --merge it adds the cluster to ~/.kube/config, or to the first file in KUBECONFIG, as a context
with the name of the cluster. For a person the context is USER@CLUSTER. Everything else in the file
stays. The context becomes the current one only if there is none yet.`,
		Example: `  slipway kubeconfig -f cluster.hcl --out ~/.kube/prod
  slipway kubeconfig -f cluster.hcl --merge
  slipway kubeconfig -f cluster.hcl --user alice --group developers --ttl 7d --out alice.conf`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			if err := flags.check(cmd); err != nil {
				return exit.Wrap(err).WithCode(exit.Input)
			}
			if files := flags.destinations(); files != nil {
				if err := kubeconfig.Output().Check(files[0]); err != nil {
					return err
				}
			}
			warnings := event.SinkFunc(func(e event.Event) {
				if e.Kind == event.Warning {
					o.Note("Warning: %s", e.Message)
				}
			})
			sink := event.Tee(logOf(cmd).orDiscard(), warnings)
			return onClusterWith(cmd, &flags.clusterFlags, true, sink, func(via *reach.Reach) error {
				if flags.person.Name != "" {
					return flags.grant(cmd, o, via)
				}
				kubeconfig.Follow(cmd.Context(), via)
				if err := kubeconfig.FetchMissing(cmd.Context(), via); err != nil {
					return err
				}
				text, err := kubeconfig.ForAdmin(via)
				if err != nil {
					return err
				}
				return flags.deliver(o, cmd.OutOrStdout(), text, via.Cluster.Name)
			})
		},
	}
	flags.addChange(cmd)
	flags.addKeysInMemory(cmd)
	f := cmd.Flags()
	f.StringVar(&flags.person.Name, "user", "", "create access for the person of this name")
	f.StringArrayVar(&flags.person.Groups, "group", nil, "a group of the person; repeat it for more")
	durationVar(f, &flags.lifetime, "ttl", pki.DefaultUserLifetime, fmt.Sprintf("how long the person has access, %s to %s", hclfile.FormatDuration(pki.MinUserLifetime), hclfile.FormatDuration(pki.MaxUserLifetime)))
	f.StringVar(&flags.out, "out", "", "write to this file instead, with mode 0600")
	f.BoolVar(&flags.merge, "merge", false, "add the cluster to your kubeconfig, or to the file of --out")
	for name, values := range map[string][]string{"user": nil, "group": nil, "ttl": {"8h", "7d", "30d"}} {
		_ = cmd.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)) // fails only for a flag that does not exist
	}
	return cmd
}

// check refuses flags that do not fit together, before anything is read.
func (f *kubeconfigFlags) check(cmd *cobra.Command) error {
	given := cmd.Flags().Changed
	switch {
	case !given("user") && (given("group") || given("ttl")):
		return errors.New("--group and --ttl are for a person's access: name the person with --user")
	case !given("user") && isSet(cmd, "dry-run"):
		return errors.New("--dry-run is for a person's access, with --user: without that, kubeconfig changes nothing in the cluster")
	case !given("user"):
		return nil
	case f.lifetime < pki.MinUserLifetime || f.lifetime > pki.MaxUserLifetime:
		return fmt.Errorf("--ttl %s is not between %s and %s", hclfile.FormatDuration(f.lifetime), hclfile.FormatDuration(pki.MinUserLifetime), hclfile.FormatDuration(pki.MaxUserLifetime))
	}
	return f.person.Validate()
}

// destinations returns the kubeconfig files that the flags name, of which the first is written. It returns nil for
// standard output.
func (f *kubeconfigFlags) destinations() []string {
	switch {
	case f.out != "":
		return []string{f.out}
	case f.merge:
		return kubeconfig.DefaultPaths()
	}
	return nil
}

// deliver puts the kubeconfig where the flags say.
func (f *kubeconfigFlags) deliver(o *ui.Output, stdout io.Writer, text []byte, context string) error {
	switch {
	case f.merge:
		merged, err := kubeconfig.Merge(f.destinations(), text, context)
		if err != nil {
			return err
		}
		return o.Value(merged, func(w io.Writer) error {
			if merged.Current {
				_, err := fmt.Fprintf(w, "%s has the context %s, which is the current one.\n", merged.File, merged.Context)
				return err
			}
			file := ""
			if f.out != "" {
				file = " --kubeconfig " + sanitize.ShellWord(f.out)
			}
			_, err := fmt.Fprintf(w, "%s has the context %s. To switch to it: kubectl config use-context %s%s\n",
				merged.File, merged.Context, sanitize.ShellWord(merged.Context), file)
			return err
		})
	case f.out != "":
		return kubeconfig.Save(f.out, text)
	}
	_, err := stdout.Write(text)
	return err
}

// grant gives the person access, delivers the kubeconfig, and says how the access ends.
func (f *kubeconfigFlags) grant(cmd *cobra.Command, o *ui.Output, via *reach.Reach) error {
	p, context := f.person, f.person.Name+"@"+via.Cluster.Name
	if f.out != "" && !f.merge {
		if err := kubeconfig.CheckSave(f.out, context); err != nil {
			return err
		}
	}
	pair, grant, err := pki.IssueUser(p, via.Cluster.PKI.Algorithm, f.lifetime, time.Now())
	if err != nil {
		return err
	}
	if _, err := operateOn(cmd, o, via, revoke.Grant(grant)); err != nil {
		return err
	}
	text, err := kubeconfig.ForUser(via, p.Name, pair)
	if err != nil {
		return err
	}
	if err := f.deliver(o, cmd.OutOrStdout(), text, context); err != nil {
		return err
	}
	who := p.Name
	if len(p.Groups) > 0 {
		who += " (" + strings.Join(p.Groups, ", ") + ")"
	}
	o.Note("%s can log in until %s. The rights come from role bindings to the user or the groups.", who,
		grant.Expires.Local().Format("2006-01-02 15:04 MST"))
	o.Note("`slipway certs revoke` ends the access earlier. For many people, use OIDC.")
	return nil
}
