package main

import (
	"fmt"
	"os/exec"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/kubeconfig"
)

func newHelm() *cobra.Command {
	flags := clusterFlags{noSSHFiles: true}
	cmd := &cobra.Command{
		Use:   "helm [-f FILE] ARGUMENT…",
		Short: "Run helm as the cluster's administrator",
		Long: `Helm runs the helm program from the cluster's bundle with the administrator's kubeconfig. Use it to
look at the releases of the file's chart blocks. To change them, edit the file and apply it.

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
