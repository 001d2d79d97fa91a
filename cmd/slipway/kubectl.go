package main

import (
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/slipway/slipway/bootstrap/kubeconfig"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/base/exit"
)

func newKubectl() *cobra.Command {
	flags := clusterFlags{noSSHFiles: true}
	cmd := &cobra.Command{
		Use:   "kubectl [-f FILE] ARGUMENT…",
		Short: "Run kubectl as the cluster's administrator",
		Long: `Kubectl runs the cluster's own kubectl with the administrator's kubeconfig. You need not install
anything: the program comes from the cluster's bundle. Where there is no bundle for this machine, it
runs the kubectl in PATH. On a control plane that was created or joined by hand, no file is needed.

Slipway's flags come first. Everything from the first other argument on belongs to kubectl. In
slipway kubectl -f cluster.hcl apply -f pod.yaml, the first -f names the cluster file, and the
second is kubectl's. The global flags below belong to kubectl here, too.`,
		Example: `  slipway kubectl get nodes -o wide
  slipway kubectl -n kube-system get pods
  slipway kubectl -f cluster.hcl apply -f pod.yaml`,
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
			run, err := prepareProgram(cmd, &flags, args, func(via *reach.Reach) (*exec.Cmd, error) {
				return kubeconfig.Kubectl(via, args...)
			})
			if err != nil {
				return err
			}
			// It takes this process over, so that terminal, signals and exit code are its own.
			return fmt.Errorf("run %s: %w", run.Path, syscall.Exec(run.Path, run.Args, run.Environ()))
		},
		ValidArgsFunction: func(cmd *cobra.Command, args []string, last string) ([]cobra.Completion, cobra.ShellCompDirective) {
			args, err := takeFlags(cmd, args)
			if err != nil {
				return nil, cobra.ShellCompDirectiveDefault // the value of a flag, which is a file
			}
			if err := readEnvironment(cmd); err != nil {
				return nil, cobra.ShellCompDirectiveError
			}
			_, here, err := flags.which(cmd)
			if err != nil {
				return nil, cobra.ShellCompDirectiveError
			}
			args = slices.Concat([]string{cobra.ShellCompRequestCmd}, args, []string{last})
			return completions(kubeconfig.InstalledKubectl(here != "", args...))
		},
	}
	flags.addFile(cmd)
	flags.addKeysInMemory(cmd)
	cmd.Args = cobra.ArbitraryArgs
	return cmd
}

// prepareProgram opens the cluster, calls [kubeconfig.Follow], and returns the command that prepare makes for it.
func prepareProgram(
	cmd *cobra.Command, flags *clusterFlags, args []string, prepare func(*reach.Reach) (*exec.Cmd, error),
) (run *exec.Cmd, err error) {
	o, err := output(cmd)
	if err != nil {
		return nil, err
	}
	o.Quiet = true // warnings are still shown
	c, here, err := flags.which(cmd)
	if err != nil {
		return nil, err
	}
	_, err = followOn(o, c, flags.timeout, cmd.Name(), true, viewHere(here), func(via *reach.Reach) error {
		if here == "" { // a control plane uses its admin.conf
			kubeconfig.Follow(cmd.Context(), via)
		}
		needsCluster := cmd.Name() == "kubectl" || !helmWorksAlone(args)
		if here == "" && needsCluster {
			if err := kubeconfig.FetchMissing(cmd.Context(), via); err != nil {
				return err
			}
		}
		run, err = prepare(via)
		return err
	})
	return run, err
}

// takeFlags reads the flags of cmd that args begin with, and returns the rest. A -- between the two is for neither.
func takeFlags(cmd *cobra.Command, args []string) (rest []string, err error) {
	own, i := cmd.LocalFlags(), 0
	for ; i < len(args); i++ {
		name, _, hasValue := strings.Cut(args[i], "=")
		var flag *pflag.Flag
		if long, ok := strings.CutPrefix(name, "--"); ok {
			flag = own.Lookup(long)
		} else if len(name) > 1 && name[0] == '-' {
			flag = own.ShorthandLookup(name[1:2])
			hasValue = hasValue || len(name) > 2 // -fcluster.hcl
		}
		if flag == nil {
			break
		}
		if !hasValue && flag.NoOptDefVal == "" {
			i++ // its value
		}
	}
	i = min(i, len(args))
	if rest = args[i:]; len(rest) > 0 && rest[0] == "--" {
		rest = rest[1:]
	}
	return rest, cmd.Flags().Parse(args[:i])
}

// completions asks kubectl, which ends its answer with a number that tells the shell what to do with it.
func completions(kubectl *exec.Cmd) ([]cobra.Completion, cobra.ShellCompDirective) {
	out, err := kubectl.Output()
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	last := len(lines) - 1
	directive, err := strconv.Atoi(strings.TrimPrefix(lines[last], ":"))
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	return lines[:last], cobra.ShellCompDirective(directive)
}

func newHelm() *cobra.Command {
	flags := clusterFlags{noSSHFiles: true}
	cmd := &cobra.Command{
		Use:   "helm [-f FILE] ARGUMENT…",
		Short: "Run helm as the cluster's administrator",
		Long: `Helm runs the helm program from the cluster's bundle with the administrator's kubeconfig. Use it to
look at the releases of the file's chart blocks. To change them, edit the file and apply it. Where
the bundle's helm cannot run, as on macOS, it needs Helm 4 in PATH.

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
			run, err := prepareProgram(cmd, &flags, args, func(via *reach.Reach) (*exec.Cmd, error) {
				return kubeconfig.Helm(cmd.Context(), via, args...)
			})
			if err != nil {
				return err
			}
			return fmt.Errorf("run %s: %w", run.Path, syscall.Exec(run.Path, run.Args, run.Environ()))
		},
	}
	flags.addFile(cmd)
	flags.addKeysInMemory(cmd)
	cmd.Args = cobra.ArbitraryArgs
	return cmd
}

// helmWorksAlone reports whether helm needs no cluster for args.
func helmWorksAlone(args []string) bool {
	const local = "completion create dep dependency env help lint package plugin pull push registry repo search show template verify version"
	return slices.Contains(strings.Fields(local), args[0])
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
		"edit the chart block, and run `slipway apply`. For a release that is not in the file, use your own helm, with rights only in its namespace")
}
