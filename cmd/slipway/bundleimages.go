package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/images"
	"github.com/slipway/slipway/internal/bundle"
)

func newBundleAddImage() *cobra.Command {
	return &cobra.Command{
		Use:   "add-image BUNDLE FILE…",
		Short: "Add your own images to a bundle",
		Long: `Add-image writes the bundle anew with the images of the files. The next apply gives them to all nodes
that run pods, and the kubelet never deletes them. An image that was added before under the same name is
replaced.

Each bundle needs them: one for another version of Kubernetes does not know what was added to this one.
If the bundle was signed, the signature is lost.

The files are as docker save, podman save, skopeo and ctr images export write them.`,
		Example: `  docker save registry.example.com/team/app:1.4 -o app.tar
  slipway bundle add-image slipway-VERSION-amd64.bundle app.tar`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			b, err := bundle.Open(args[0])
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, b.Close()) }()
			files, closeFiles, err := images.Open(b.Manifest().Arch, args[1:])
			if err != nil {
				return coded(err)
			}
			defer func() { err = errors.Join(err, closeFiles()) }()
			if err := bundle.AddImages(b, args[0], files...); err != nil {
				return fmt.Errorf("add images to %s: %w", args[0], err)
			}
			var refs []string
			var rows [][]string
			for _, f := range files {
				for _, i := range f.Images {
					refs, rows = append(refs, i.Ref), append(rows, []string{i.Ref, "added"})
				}
			}
			return o.Table(refs, []string{"IMAGE", ""}, rows)
		},
	}
}
