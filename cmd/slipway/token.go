package main

import (
	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/local/join"
	"github.com/slipway/slipway/bootstrap/operation"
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
