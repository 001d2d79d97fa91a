package main

import (
	"fmt"
	"os/exec"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/kubeconfig"
	"github.com/slipway/slipway/internal/base/exit"
)

func newHelm() *cobra.Command {
	flags := clusterFlags{noSSHFiles: true}
	cmd := &cobra.Command{
		Use:   "helm [-f FILE] ARGUMENT…",
		Short: "Run helm as the cluster's administrator",
		Long: `Helm runs the helm program from the cluster's bundle with the administrator's kubeconfig. Use it to
look at the releases of the file's chart blocks. To change them, edit the file and apply it.

It refuses rollback, test, uninstall and upgrade. They run or delete what the Secrets in a release's
namespace name, and a tenant may have written those.

Slipway's flags come first. Everything from the first other argument on belongs to helm.`,
		Example: `  slipway helm list --all-namespaces
  slipway helm -f cluster.hcl history ingress -n ingress`,
		DisableFlagParsing:    true,
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			args, err := takeFlags(cmd, args)
			if err != nil {
				return cmd.FlagErrorFunc()(cmd, err)
			}
			if help, err := cmd.Flags().GetBool("help"); err != nil || help || len(args) == 0 {
				return cmd.Help()
			}
			if err := guardHelmCommand(args); err != nil {
				return err
			}
			run, err := prepareProgram(cmd, &flags, func(f *fleet.Fleet) (*exec.Cmd, error) {
				return kubeconfig.Helm(cmd.Context(), f, args...)
			})
			if err != nil {
				return err
			}
			return fmt.Errorf("run %s: %w", run.Path, syscall.Exec(run.Path, run.Args, run.Environ()))
		},
	}
	flags.addFile(cmd)
	cmd.Args = cobra.ArbitraryArgs
	return cmd
}

// guardHelmCommand refuses helm's commands that act on the stored revisions of a release.
func guardHelmCommand(args []string) error {
	// cobra finds the command among the flags, as it does in helm.
	helm := &cobra.Command{Use: "helm", Args: cobra.ArbitraryArgs}
	helm.Flags().Bool("debug", false, "")
	helm.Flags().Bool("kube-insecure-skip-tls-verify", false, "")
	helm.AddCommand(&cobra.Command{Use: "rollback"}, &cobra.Command{Use: "test"}, &cobra.Command{Use: "upgrade"},
		&cobra.Command{Use: "uninstall", Aliases: []string{"del", "delete", "un"}})
	found, _, err := helm.Find(args)
	if err != nil || found == helm {
		return err
	}
	return exit.New(exit.Input, "helm "+found.Name()+" acts on Secrets that a tenant may have written, so Slipway does not run it as the administrator",
		"edit the chart block, and run slipway apply. For a release that is not in the file, use your own helm, with rights only in its namespace")
}
