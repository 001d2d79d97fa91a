package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/images"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle"
)

func newBundleAddImage() *cobra.Command {
	var trusted trustFlag
	cmd := &cobra.Command{
		Use:   "add-image BUNDLE FILE…",
		Short: "Add your own images to a bundle",
		Long: `Add-image writes the bundle anew with the images of the files. The next apply gives them to all nodes
that run pods, and the kubelet never deletes them. An image that was added before under the same name is
replaced.

Each bundle needs them: one for another version of Kubernetes does not know what was added to this one.
A signed bundle keeps its signature, which does not cover the added images. The bundle gets a new
digest, which does.

The files are as docker save, podman save, skopeo and ctr images export write them.`,
		Example: `  docker save registry.example.com/team/app:1.4 -o app.tar
  slipway bundle add-image slipway-VERSION-amd64.bundle app.tar`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			// The user will trust the new digest, so the old contents must be trusted already.
			b, err := bundle.OpenTrusted(args[0], trusted, event.SinkFunc(func(e event.Event) { o.Warn("%s", e.Message) }))
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, b.Close()) }()
			files, closeFiles, err := images.Open(b.Manifest().Arch, args[1:])
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, closeFiles()) }()
			digest, err := bundle.AddImages(b, args[0], files...)
			if err != nil {
				return fmt.Errorf("add images to %s: %w", args[0], err)
			}
			var refs []string
			var rows [][]string
			for _, f := range files {
				for _, i := range f.Images {
					refs, rows = append(refs, i.Ref), append(rows, []string{i.Ref, "added"})
				}
			}
			if err := o.Table(refs, []string{"IMAGE", ""}, rows); err != nil {
				return err
			}
			if b.Signer() != "" {
				o.Note("The bundle keeps its signature, which does not cover the added images.")
			}
			o.Note("Its digest is now %s.", digest)
			return nil
		},
	}
	trusted.add(cmd)
	return cmd
}
