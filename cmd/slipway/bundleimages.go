package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/images"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/ui"
)

func newBundleAddImage() *cobra.Command {
	var trusted trustFlag
	cmd := &cobra.Command{
		Use:   "add-image BUNDLE… FILE…",
		Short: "Add your own images to a bundle",
		Long: `Add-image writes the bundle anew with the images of the files. The next apply gives them to all nodes
that run pods, and the kubelet never deletes them. An image that was added before under the same name is
replaced.

Each bundle needs them: one for another version of Kubernetes does not know what was added to this one.
A signed bundle keeps its signature, which does not cover the added images. The bundle gets a new
digest, which does.

If your machines have two architectures, name both bundles. Each gets the images that fit it.

The files are as docker save, podman save, skopeo and ctr images export write them.`,
		Example: `  docker save registry.example.com/team/app:1.4 -o app.tar
  slipway bundle add-image slipway-VERSION-amd64.bundle app.tar
  slipway bundle add-image slipway-VERSION-*.bundle app.tar`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			count := 1
			for count < len(args) && strings.HasSuffix(args[count], ".bundle") {
				count++
			}
			if count == len(args) {
				return exit.New(exit.Input, "FILE is missing: name an image archive after the bundles", "")
			}
			var bundles []*bundle.Bundle
			for _, path := range args[:count] {
				// The user will trust the new digest, so the old contents must be trusted already.
				b, err := bundle.OpenTrusted(path, trusted, event.SinkFunc(func(e event.Event) { o.Warn("%s", e.Message) }))
				if err != nil {
					return err
				}
				defer b.Close()
				bundles = append(bundles, b)
			}
			return addImages(o, bundles, args[count:])
		},
	}
	trusted.add(cmd)
	return cmd
}

// addImages rewrites each bundle with those images of the named archives that fit its architecture.
func addImages(o *ui.Output, bundles []*bundle.Bundle, names []string) (err error) {
	var architectures []string
	for _, b := range bundles {
		if arch := b.Manifest().Arch; !slices.Contains(architectures, arch) {
			architectures = append(architectures, arch)
		}
	}
	archives, err := images.Open(names, architectures)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, archives.Close()) }()
	for _, b := range bundles {
		arch := b.Manifest().Arch
		for _, ref := range archives.Unfit(arch) {
			o.Warn("%s does not fit %s nodes, so it is not added to %s", ref, arch, b.Path())
			if slices.Contains(b.Manifest().AddedImages(), ref) {
				o.Warn("%s nodes keep the earlier image of that name: add the new one for them, too", arch)
			}
		}
		digest, err := bundle.AddImages(b, b.Path(), archives[arch]...)
		if err != nil {
			return fmt.Errorf("add images to %s: %w", b.Path(), err)
		}
		o.Note("The digest of %s is now %s.", b.Path(), digest)
		if b.Signer() != "" {
			o.Note("The bundle keeps its signature, which does not cover the added images.")
		}
	}
	refs := archives.Refs(architectures...)
	var rows [][]string
	for _, ref := range refs {
		rows = append(rows, []string{ref, "added"})
	}
	return o.Table(refs, []string{"IMAGE", ""}, rows)
}
