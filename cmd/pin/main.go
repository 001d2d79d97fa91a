// Command pin writes the modfiles of the distribution. Run it in the source tree, as make pin. distro/README.md describes its use.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

func main() {
	if len(os.Args) > 2 {
		fmt.Fprintln(os.Stderr, "Usage: pin [KUBERNETES-VERSION]")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

// run writes the modfiles first. The list and the examples change only after that has worked.
func run(ctx context.Context, args []string) error {
	text, err := os.ReadFile(listFile)
	if err != nil {
		return fmt.Errorf("%w: run make pin in the source tree", err)
	}
	old := kubeversion.ParseList(string(text))
	list := old
	if len(args) > 0 {
		if list, err = withVersion(old, args[0]); err != nil {
			return err
		}
	}
	if err := pinModules(ctx, list); err != nil {
		return err
	}
	if err := updateExamples(old, list); err != nil {
		return err
	}
	return os.WriteFile(listFile, []byte(formatList(string(text), list)), 0o644)
}
