package main

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
)

func newBundle() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bundle",
		Short: "Build, inspect, verify and sign bundles",
		Long: `A bundle is one file with everything that the machines of a cluster run, binaries and OCI images,
for one Kubernetes version and one architecture. The machines download nothing. Build compiles it
from this project's source tree; the same inputs give the same bytes.`,
	}
	cmd.AddCommand(newBundleBuild(), newBundleInspect(), newBundleVerify(), newBundleSign(), newBundleAddImage())
	return cmd
}

func newBundleBuild() *cobra.Command {
	var o bundle.Options
	var like string
	var trusted trustFlag
	cmd := &cobra.Command{
		Use:   "build",
		Short: "Compile the distribution into a bundle",
		Long: `Build compiles each part of the distribution, unpacks the Debian packages that some images need, and
writes the bundle. Unchanged parts come from the cache. It needs Go, a C compiler, and Debian's
packages libseccomp-dev and mmdebstrap. For another architecture, run make cross-deps first.

It builds any patch release that Go can fetch, also one that is newer than this source tree. The bundle
records its Go modules and their sums. With --like, build uses those of an existing bundle again.`,
		Example: "  slipway bundle build --kubernetes " + kubeversion.Default(),
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := kubeversion.Known().Check(o.Kubernetes); err != nil {
				return exit.Errorf(exit.Input, "--kubernetes: %w", err)
			}
			if err := arch.Check(o.Arch); err != nil {
				return exit.Errorf(exit.Input, "--arch: %w", err)
			}
			if like != "" && o.Output == "" {
				return exit.New(exit.Input, "--like needs --out: name a new file", "")
			}
			if o.Output == "" {
				o.Output = filepath.Join("build", bundle.FileName(o.Kubernetes, o.Arch))
			}
			out, err := output(cmd)
			if err != nil {
				return err
			}
			return buildBundle(cmd, o, like, trusted, out)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Kubernetes, "kubernetes", kubeversion.Default(), "any patch release of Kubernetes "+kubeversion.Known().String())
	f.StringVar(&o.Arch, "arch", runtime.GOARCH, "architecture of the machines: "+strings.Join(arch.Names(), " or "))
	f.StringVar(&like, "like", "", "bundle whose version, architecture and Go modules are used, to build it again")
	f.StringVar(&o.Distro, "distro", "distro", "folder of the distribution's modules")
	f.StringVar(&o.Cache, "cache", filepath.Join("build", "cache"), "folder for files that the next build reuses")
	f.StringVar(&o.Output, "out", "", "the bundle's file (default build/slipway-VERSION-ARCH.bundle)")
	trusted.add(cmd)
	cmd.MarkFlagsMutuallyExclusive("kubernetes", "like")
	cmd.MarkFlagsMutuallyExclusive("arch", "like")
	return cmd
}

func buildBundle(cmd *cobra.Command, o bundle.Options, like string, trusted []string, out *ui.Output) (err error) {
	feed := out.StartProgress(live.Options{Title: "bundle " + cmp.Or(like, o.Kubernetes), Query: true})
	defer feed.Close()
	if like != "" {
		// Its modfiles choose the code that is compiled, so it needs the same trust as a bundle that is installed.
		if o.Like, err = bundle.OpenTrusted(like, trusted, feed); err != nil {
			return err
		}
		defer o.Like.Close()
		o.Kubernetes = o.Like.Manifest().Kubernetes
		o.Arch = o.Like.Manifest().Arch
	}
	report, err := bundle.Build(cmd.Context(), o, feed)
	feed.Close()
	if err != nil {
		return err
	}
	if err := out.Value(report, report.Print); err != nil {
		return err
	}
	if (release.Origin{Digest: report.Digest}).Check(nil) != nil {
		out.Note("This slipway is a release, and uses your bundle only if you name it. Give --trust-bundle=%[1]s, or write trusted_bundles = [%[1]q] "+
			"into the cluster block. Or sign it with your own key: slipway bundle sign --help", report.Digest)
	}
	return nil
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
				Signer string `json:"signer,omitempty"` // fingerprint of the key; none for a bundle that was built locally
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
slipway would refuse the bundle: the release key has not signed it, and --trust-bundle names neither
its digest nor its key. A slipway that you built yourself has no release key. It accepts every
bundle unless you give --trust-bundle.`,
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
			feed := out.StartProgress(live.Options{Title: "verify " + args[0], Query: true})
			defer feed.Close()
			if err := bundle.CheckTrust(b, trusted, feed); err != nil {
				return err
			}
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

// bundleOrigin is the answer of bundle verify and bundle sign.
type bundleOrigin struct {
	Path   string   `json:"path"`
	Digest string   `json:"digest"`
	Signer string   `json:"signer,omitempty"`
	Added  []string `json:"added,omitempty"` // images that no signature covers
}

func newBundleOrigin(b *bundle.Bundle) bundleOrigin {
	return bundleOrigin{b.Path(), b.Manifest().Digest, b.Signer(), b.Manifest().AddedImages()}
}

// describe says who signed the bundle, and which images the signature does not cover.
func (o bundleOrigin) describe() (text string) {
	key, _ := release.KeyFingerprint() // one that cannot be read is told where a bundle is opened
	switch {
	case o.Signer == "":
		return "Built locally: nobody has signed it."
	case o.Signer == key:
		text = "Released by those who released this slipway: signed with " + o.Signer + "."
	case key == "":
		text = "Signed with " + o.Signer + ". Compare that with the key of the release: this slipway was built locally and knows none."
	default:
		text = "Signed with " + o.Signer + ", which is not the key of this slipway's release, " + key + "."
	}
	if len(o.Added) > 0 {
		text += "\nThe signature does not cover the added images: " + strings.Join(o.Added, ", ") + "."
	}
	return text
}
