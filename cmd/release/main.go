// Command release makes the folder from which users install Slipway. docs/manual/install.md describes what is in it, docs/releasing.md how to make it.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/bundle/vulncheck"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := newRelease().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

func newRelease() *cobra.Command {
	var m maker
	cmd := &cobra.Command{
		Use:   "release --key FILE",
		Short: "Make the folder from which users install Slipway",
		Long: `Release compiles slipway for each platform and builds a bundle for each version of Kubernetes and each
architecture. It stops at a known flaw that is not accepted. It adds packages, licences, a list of parts
and release notes, and signs everything. Run it in the source tree. The same commit, Go release, key
and database of flaws give the same bytes.`,
		Example: `  ssh-keygen -t ed25519 -f ~/.ssh/slipway-release
  go run ./cmd/release --key ~/.ssh/slipway-release`,
		Args:          cobra.NoArgs,
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE:          func(cmd *cobra.Command, _ []string) error { return m.make(cmd.Context(), cmd.OutOrStdout()) },
	}
	f := cmd.Flags()
	f.StringVar(&m.keyFile, "key", "", "OpenSSH private key that signs the release; for one in the ssh-agent, its .pub file")
	f.BoolVar(&m.unsigned, "unsigned", false, "sign nothing: for comparing a published release with its source. --key is then its public key")
	f.BoolVar(&m.trial, "trial", false, "make a release for a test, marked as one: the source tree may have changes, and Go may have known flaws")
	f.StringVar(&m.onlyBundle, "only-bundle", "", "version of Kubernetes whose bundle is released alone, without programs and packages")
	f.StringVar(&m.database, "vulndb", vulncheck.DatabaseURL, "database of flaws: a URL, or "+vulncheck.DatabaseModule+"[@VERSION]; "+noDatabase+" with --trial or --unsigned")
	f.BoolVar(&m.allowOld, "allow-old-vulndb", false, "also use a database that has not changed for two weeks")
	f.StringVar(&m.govulncheck, "govulncheck", filepath.Join("build", "tools", "govulncheck"), "the program govulncheck")
	f.StringVar(&m.out, "out", filepath.Join("build", "release"), "folder for the release's own folder")
	f.StringSliceVar(&m.platforms, "platforms", []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64"}, "systems for which slipway is compiled")
	f.StringSliceVar(&m.architectures, "arch", arch.Names(), "architectures of the machines that the release supports")
	f.StringSliceVar(&m.kubernetes, "kubernetes", kubeversion.Known().Maintained().Newest(), "versions of Kubernetes for which there is a bundle")
	f.StringVar(&m.nfpm, "nfpm", filepath.Join("build", "tools", "nfpm"), "the program nfpm, which makes .deb and .rpm packages")
	cmd.MarkFlagsMutuallyExclusive("only-bundle", "kubernetes")
	cmd.MarkFlagsMutuallyExclusive("only-bundle", "platforms")
	_ = cmd.MarkFlagRequired("key") // fails only for a flag that does not exist
	return cmd
}
