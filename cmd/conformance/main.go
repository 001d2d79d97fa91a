// Command conformance runs the end-to-end tests of Kubernetes against a cluster, unmodified. docs/manual/conformance.md describes it.
package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	out := ui.New(os.Stdout, os.Stderr, ui.Text)
	if err := newConformance(out).ExecuteContext(ctx); err != nil {
		out.Error(err)
		os.Exit(1)
	}
}

func newConformance(out *ui.Output) *cobra.Command {
	var s suite
	cmd := &cobra.Command{
		Use:   "conformance --kubeconfig FILE",
		Short: "Run the end-to-end tests of Kubernetes against a cluster",
		Long: `Conformance compiles the tests for the cluster's version of Kubernetes and runs them. With the cluster
file, the machines get the tests' images from this computer, which makes them of the same module and of
Debian's packages. Without it, the cluster pulls upstream's images from registry.k8s.io. Run it in the
source tree.`,
		Example: `  go run ./cmd/conformance --kubeconfig build/lab/kubeconfig --file examples/ha.hcl
  go run ./cmd/conformance --kubeconfig ~/.kube/config --focus 'Services should'`,
		Args:          cobra.NoArgs,
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			feed := out.StartProgress(live.Options{Title: "conformance"})
			defer feed.Close()
			s.sink = feed
			ran := s.run(cmd.Context())
			feed.Close()
			if s.results == "" {
				return ran
			}
			return errors.Join(s.report(out), ran)
		},
	}
	f := cmd.Flags()
	f.StringVar(&s.kubeconfig, "kubeconfig", "", "kubeconfig of an administrator of the cluster")
	f.StringVarP(&s.file, "file", "f", "", "the cluster file, which says how the machines are reached")
	f.StringVar(&s.focus, "focus", "", "run only tests whose names match this regular expression (default: the conformance tests)")
	f.StringVar(&s.skip, "skip", "", "leave out tests whose names match this regular expression")
	f.IntVar(&s.processes, "processes", 8, "tests that run at a time")
	f.StringVar(&s.out, "out", filepath.Join("build", "conformance"), "folder for the results' own folder")
	_ = cmd.MarkFlagRequired("kubeconfig") // fails only for a flag that does not exist
	return cmd
}
