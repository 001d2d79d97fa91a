package main

import "github.com/spf13/cobra"

func newCerts() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "certs",
		Short: "List and renew certificates, replace keys, and revoke access",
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
