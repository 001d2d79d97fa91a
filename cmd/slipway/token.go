package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/local/join"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/internal/base/exit"
)

func newToken() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Create, list and delete join tokens",
		Long: `A token lets machines join the cluster until it expires. The join command also contains the hash of
the cluster's certificate authority, with which a machine verifies the cluster. No machine can join
before you create the first token.

On a control plane that was created with slipway init, no file is needed. Elsewhere, name the
cluster file with -f.`,
	}
	cmd.AddCommand(newTokenCreate(), newTokenList(), newTokenDelete())
	return cmd
}

func newTokenList() *cobra.Command {
	var flags clusterFlags
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List token IDs, not their secrets",
		Args:  asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			return onCluster(cmd, &flags, func(r *fleet.Fleet) error {
				tokens, err := join.ListTokens(cmd.Context(), r)
				if err != nil {
					return err
				}
				return o.Table(tokens, []string{"ID", "EXPIRES", "DESCRIPTION"}, tokenRows(tokens))
			})
		},
	}
	flags.add(cmd)
	return cmd
}

func tokenRows(tokens []join.Token) (rows [][]string) {
	for _, t := range tokens {
		expires := "never"
		if !t.Expires.IsZero() {
			expires = t.Expires.Local().Format("2006-01-02 15:04:05 MST")
		}
		rows = append(rows, []string{t.ID, expires, t.Description})
	}
	return rows
}

func newTokenDelete() *cobra.Command {
	var flags clusterFlags
	cmd := &cobra.Command{
		Use:   "delete ID…",
		Short: "Delete tokens, so that nobody can join with them",
		Args:  asUsed,
		RunE: func(cmd *cobra.Command, ids []string) error {
			return onCluster(cmd, &flags, func(r *fleet.Fleet) error {
				_, err := join.DeleteTokens(ids).Run(cmd.Context(), r, operation.Consent{})
				return err
			})
		},
	}
	flags.add(cmd)
	return cmd
}

// ticketFlags are those of the verbs that make what machines join with.
type ticketFlags struct {
	clusterFlags
	wanted join.TicketOptions
}

func (f *ticketFlags) add(cmd *cobra.Command) {
	f.clusterFlags.add(cmd)
	cmd.Flags().StringVar(&f.wanted.Description, "description", "", "what the token is for")
	durationVar(cmd.Flags(), &f.wanted.Lifetime, "ttl", join.DefaultTokenLifetime, "how long the token is valid; 0 for ever")
	cmd.Flags().BoolVar(&f.wanted.ControlPlane, "control-plane", false, "also let control planes join, for two hours, and print the certificate key")
}

// print makes the ticket and prints it, as a document or in the words that text finds.
func (f *ticketFlags) print(cmd *cobra.Command, text func(join.Ticket) string) error {
	o, err := output(cmd)
	if err != nil {
		return err
	}
	if f.wanted.Lifetime != 0 && f.wanted.Lifetime < join.MinTokenLifetime {
		return exit.Errorf(exit.Input, "--ttl is %s: expected %s at the least, or 0 for ever", f.wanted.Lifetime, join.MinTokenLifetime)
	}
	return onCluster(cmd, &f.clusterFlags, func(r *fleet.Fleet) error {
		p, err := join.CreateToken(f.wanted).Run(cmd.Context(), r, operation.Consent{})
		if err != nil {
			return err
		}
		return o.Value(p.Value, func(w io.Writer) error {
			_, err := fmt.Fprintln(w, text(p.Value))
			return err
		})
	})
}

func newTokenCreate() *cobra.Command {
	var flags ticketFlags
	var command bool
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Create a token and print it",
		Example: `  slipway token create --print-join-command
  slipway token create -f cluster.hcl --ttl 2h --description "rack 7"`,
		Long: `Create makes a token with which machines join the cluster. With --control-plane it also stores the
keys that a control plane needs, encrypted, in a Secret of kube-system that is deleted after two
hours. The certificate key that opens it is printed once and stored nowhere. A new certificate key
invalidates earlier ones.`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return flags.print(cmd, func(t join.Ticket) string {
				switch {
				case command:
					return t.Command()
				case t.CertificateKey != "":
					return t.Token + "\n" + t.CertificateKey
				}
				return t.Token
			})
		},
	}
	flags.add(cmd)
	cmd.Flags().BoolVar(&command, "print-join-command", false, "print the complete join command, as slipway join-command does")
	return cmd
}

func newJoinCommand() *cobra.Command {
	var flags ticketFlags
	cmd := &cobra.Command{
		Use:   "join-command",
		Short: "Create a token and print the command with which a machine joins",
		Long: `Join-command creates a token and prints the complete command for the new machine. Run that command
there as root. The machine joins as a worker or, with --control-plane, as a control plane. On a
control plane join-command needs no file; elsewhere, name the cluster file with -f.

Keep the printed command secret while the token is valid. With a certificate key, it gives access to
the keys of the cluster's certificate authority for two hours. To see the valid tokens, run slipway
token list. To revoke one, run slipway token delete.`,
		Example: `  slipway join-command
  slipway join-command --control-plane
  slipway join-command -f cluster.hcl --ttl 2h --description "rack 7"`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error { return flags.print(cmd, join.Ticket.Command) },
	}
	flags.add(cmd)
	return cmd
}
