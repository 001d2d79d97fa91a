package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/bundle/release"
)

func newBundleSign() *cobra.Command {
	var key string
	cmd := &cobra.Command{
		Use:   "sign FILE",
		Short: "Sign a bundle that you have built, with your own SSH key",
		Long: `Sign writes the bundle again with your signature, which replaces an earlier one. Its digest stays
the same. Name the key's fingerprint once, in trusted_bundles or with --trust-bundle, and Slipway
accepts every bundle that you sign. The signature does not cover images of bundle add-image.

A public key, or a private key with a passphrase, signs through the ssh-agent.`,
		Example: "  slipway bundle sign slipway-VERSION-amd64.bundle --key ~/.ssh/bundles",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			out, err := output(cmd)
			if err != nil {
				return err
			}
			signer, err := release.ReadSigner(key, false)
			if err != nil {
				return exit.Errorf(exit.Input, "--key: %w", err)
			}
			b, err := bundle.Open(args[0])
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, b.Close()) }()
			if err := b.Sign(args[0], signer); err != nil {
				return err
			}
			signed := newBundleOrigin(b)
			signed.Signer = signer.Fingerprint()
			return out.Value(signed, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "%s is signed: %s\nTo accept all bundles of this key: --trust-bundle=%s\n", signed.Path, signed.Digest, signed.Signer)
				return err
			})
		},
	}
	cmd.Flags().StringVar(&key, "key", "", "OpenSSH key file")
	_ = cmd.MarkFlagRequired("key") // fails only for a flag that does not exist
	return cmd
}
