package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/images"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
)

func newBundle() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bundle",
		Short: "Work on the offline bundle",
		Long: `A bundle is one file with everything that the machines of a cluster run, binaries and OCI images,
for one Kubernetes version and one architecture. The machines download nothing. Build compiles it
from upstream's sources; the same inputs give the same bytes.`,
	}
	cmd.AddCommand(newBundleBuild(), newBundleInspect(), newBundleVerify(), newBundleSign(), newBundleAddImage())
	return cmd
}

func newBundleInspect() *cobra.Command {
	return &cobra.Command{
		Use:   "inspect FILE",
		Short: "Show a bundle's parts, versions, sizes, and what each role is sent",
		Args:  asUsed,
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := output(cmd)
			if err != nil {
				return err
			}
			b, err := bundle.OpenUntrusted(args[0])
			if err != nil {
				return err
			}
			defer b.Close()
			shown := struct {
				bundle.Manifest
				Signer string `json:"signer,omitempty"` // fingerprint of the key; none for an unsigned bundle
			}{b.Manifest(), b.Signer()}
			return out.Value(shown, func(w io.Writer) error {
				if err := shown.Print(w); err != nil {
					return err
				}
				_, err := fmt.Fprintf(w, "\n%s\n", newBundleOrigin(b).describe())
				return err
			})
		},
	}
}

func newBundleVerify() *cobra.Command {
	var trusted trustFlag
	cmd := &cobra.Command{
		Use:   "verify FILE",
		Short: "Check a whole bundle for damage, and that it is trusted",
		Long: `Verify reads the whole bundle, and ends with exit code 1 if it is damaged. It ends with 3 if this
slipway would refuse the bundle: the release key has not signed it, and --trusted-bundles names neither
its digest nor its key. Without --trusted-bundles, a release also accepts what you have built with it
on this computer, and a slipway from go install or make accepts every bundle.`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := output(cmd)
			if err != nil {
				return err
			}
			b, err := bundle.OpenUntrusted(args[0])
			if err != nil {
				return err
			}
			defer b.Close()
			if err := bundle.CheckTrust(b, trusted); err != nil {
				return err
			}
			feed := out.StartProgress(live.Options{Title: "verify " + args[0], Query: true})
			err = b.Verify(cmd.Context(), feed)
			feed.Close()
			if err != nil {
				return err
			}
			verdict := newBundleOrigin(b)
			return out.Value(verdict, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "%s is whole: %s\n%s\n", verdict.Path, verdict.Digest, verdict.describe())
				return err
			})
		},
	}
	trusted.add(cmd)
	return cmd
}

// bundleOrigin identifies a bundle. It is the answer of bundle verify and bundle sign.
type bundleOrigin struct {
	Path   string `json:"path"`
	Digest string `json:"digest"`
	Signer string `json:"signer,omitempty"`
}

func newBundleOrigin(b *bundle.Bundle) bundleOrigin {
	return bundleOrigin{b.Path(), b.Manifest().Digest, b.Signer()}
}

// describe says who signed the bundle.
func (o bundleOrigin) describe() string {
	key, _ := release.KeyFingerprint() // one that cannot be read is told where a bundle is opened
	switch {
	case o.Signer == "":
		return "Built or changed locally: nobody has signed it."
	case o.Signer == key:
		return "Released by those who released this slipway: signed with " + o.Signer + "."
	case key == "":
		return "Signed with " + o.Signer + ". Compare that with the key of the release: this slipway was built locally and knows none."
	default:
		return "Signed with " + o.Signer + ", which is not the key of this slipway's release, " + key + "."
	}
}

func newBundleAddImage() *cobra.Command {
	var trusted trustFlag
	cmd := &cobra.Command{
		Use:   "add-image BUNDLE… FILE…",
		Short: "Add your own images to a bundle",
		Long: `Add-image writes the bundle anew with the images of the files. The next apply gives them to all nodes
that run pods, and the kubelet never deletes them. An image that was added before under the same name is
replaced.

Each bundle needs them: one for another version of Kubernetes does not know what was added to this one.
The bundle gets a new digest, and loses its signature. Name that digest in trusted_bundles, or sign
the bundle with your own key. To add more images later, give the digest with --trusted-bundles.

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
				b, err := bundle.OpenTrusted(path, trusted)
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

// addedImages is the answer of bundle add-image.
type addedImages struct {
	Images  []string       `json:"images"`  // their references
	Bundles []bundleOrigin `json:"bundles"` // as they are now
}

func (a addedImages) write(w io.Writer) error {
	var text strings.Builder
	for _, ref := range a.Images {
		fmt.Fprintf(&text, "Added %s\n", ref)
	}
	for _, b := range a.Bundles {
		fmt.Fprintf(&text, "The digest of %s is now %s\n", b.Path, b.Digest)
	}
	_, err := io.WriteString(w, text.String())
	return err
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
	added := addedImages{Images: archives.Refs(architectures...)}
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
		origin := newBundleOrigin(b)
		if digest != origin.Digest {
			origin.Digest, origin.Signer = digest, ""
			o.Note("%s has no signature now. Sign it with your own key, or name its digest in trusted_bundles or with --trusted-bundles: %s",
				b.Path(), digest)
		}
		added.Bundles = append(added.Bundles, origin)
	}
	return o.Value(added, added.write)
}

func newBundleSign() *cobra.Command {
	var key string
	cmd := &cobra.Command{
		Use:   "sign FILE",
		Short: "Sign a bundle that you have built or changed, with your own SSH key",
		Long: `Sign writes the bundle again with your signature, which replaces an earlier one. Its digest stays
the same. Name the key's fingerprint in trusted_bundles or with --trusted-bundles, and Slipway
accepts every bundle that you sign.

A public key, or a private key with a passphrase, signs through the ssh-agent.`,
		Example: "  slipway bundle sign slipway-VERSION-amd64.bundle --private-key ~/.ssh/bundles",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			out, err := output(cmd)
			if err != nil {
				return err
			}
			signer, err := release.ReadSigner(key, false)
			if err != nil {
				return exit.Errorf(exit.Input, "--private-key: %w", err)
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
				_, err := fmt.Fprintf(w, "%s is signed: %s\nTo accept all bundles of this key: --trusted-bundles=%s\n", signed.Path, signed.Digest, signed.Signer)
				return err
			})
		},
	}
	cmd.Flags().StringVar(&key, "private-key", "", "file, pipe or env:NAME with an OpenSSH key")
	_ = cmd.MarkFlagRequired("private-key") // fails only for a flag that does not exist
	return cmd
}
