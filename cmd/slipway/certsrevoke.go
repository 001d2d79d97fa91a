package main

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/certs/revoke"
)

// takeLockUsage describes --break-lock for the commands that lock a thief out.
const takeLockUsage = "take the cluster's lock from any holder, which stops a colleague's running command"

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
worker. That takes about a second. No apply, reboot or restore gives the access back. Then revoke
restarts the API servers one at a time, which ends open watches and exec sessions. With only one
control plane, the API is away for some seconds.

Revoke asks before it ends the administrator's access. Afterwards, slipway kubeconfig prints a new
kubeconfig, and admin.conf on the control planes is new. Write user/admin for a person of that name.

Revoke does not undo what the holder has created, such as role bindings, tokens or pods. It does not
affect logins by OIDC. It cannot end a certificate in the group system:masters, or the access of
somebody who has the state directory or SSH. Those need slipway certs rotate.`,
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
	flags.addFile(cmd)
	f := cmd.Flags()
	timeoutFlag(f, &flags.timeout)
	f.BoolVar(&flags.all, "all", false, "revoke the administrator, and every person that slipway certs list shows")
	f.BoolVar(&flags.undo, "undo", false, "accept the certificates of a node's name again, old ones included")
	f.BoolVar(&flags.noRestart, "no-restart", false, "do not restart the API servers; open streams stay")
	f.BoolVar(&flags.restartOnly, "restart-only", false, "revoke nothing, and only restart the API servers")
	f.BoolVar(&flags.breakLock, "break-lock", false, takeLockUsage)
	yesFlag(cmd, &flags.yes)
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
		_, err := fmt.Fprintln(w, strings.Join(describeRevocation(p.Value, request, r.options.LocalNode != ""), "\n"))
		return err
	}))
}

// describeRevocation returns the answer as lines. byHand is set for a command that runs on a control plane.
func describeRevocation(r revoke.Outcome, request revoke.Request, byHand bool) (lines []string) {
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
		add(r.Admin != "", "The administrator is now %s. slipway kubeconfig prints the new kubeconfig.", r.Admin)
		add(request.Nodes != nil && !request.Undo, "Remove %s from the cluster, and change the Secrets that its pods used.", list(request.Nodes))
	}
	add(r.Restarted != nil, "The API servers on %s were restarted, which has ended their open streams.", list(r.Restarted))
	where := ""
	if byHand {
		where = " on each of these machines, one after the other"
	}
	add(r.NotRestarted != nil, "Open streams stay on %s. To end them%s: slipway certs revoke --restart-only", list(r.NotRestarted), where)
	add(r.Result != nil && r.Revoked != nil, "This does not undo what the holder has created, such as role bindings, tokens or pods.\n"+
		"A certificate in the group system:masters cannot be revoked. That needs slipway certs rotate.")
	return lines
}
