// Command slipway makes Kubernetes clusters out of bare machines.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

func main() {
	defer exit.OnPanic()
	exit.AbortOnFatalErrors()
	os.Exit(run())
}

// run is main for tests: testscript calls it in-process.
func run() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	root, begun := newRoot(), false
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if err := prepare(cmd); err != nil {
			return err
		}
		begun = true
		return nil
	}
	err := root.ExecuteContext(ctx)
	if err != nil && !begun {
		err = explained(root, os.Args[1:], err)
	}
	code, err := verdict(begun, err)
	if err != nil {
		reportError(root, begun, err)
	}
	logOf(root).end(code, err)
	return code
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "slipway",
		Short: "Create and manage Kubernetes clusters on your own machines",
		Long: `Slipway creates highly available, vanilla Kubernetes clusters on bare Linux machines over SSH, and
keeps them in the state that you declared. You describe the cluster in one HCL file. Plan shows the
changes, and apply makes them. The machines need no internet.

Exit codes:
  0  success
  1  failure
  2  changes are pending (plan, fmt --check)
  3  the file or a flag is wrong
  4  a machine is unreachable or unfit
  5  etcd has lost its quorum
  6  a node failed after a change and was rolled back
  7  a drill missed a goal
  8  machines that do not answer were skipped (plan, apply, certs)

Environment:
  SLIPWAY_FILE            used if --file is not given
  SLIPWAY_OUTPUT          the same for --output
  SLIPWAY_TIMEOUT         the same for --timeout
  SLIPWAY_LOG             the same for --log
  SLIPWAY_KEYS_IN_MEMORY  the same for --keys-in-memory
  SLIPWAY_VAR_name        value of a variable in the cluster file, unless --var gives one
  SLIPWAY_SSH_CONFIG      a file to read instead of ~/.ssh/config, or "none"
  NO_COLOR                any value turns colours off`,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.SetFlagErrorFunc(wrongFlag)
	addGlobalFlags(root)
	root.Version = thisVersion(kubeversion.Known().Names()).String()
	root.SetVersionTemplate("slipway {{.Version}}\n")
	// one line per verb, in the order of help
	addGroup(root, "A cluster that a file describes, over SSH:",
		newNew(),
		group(newHosts()),
		newPlan(),
		newApply(),
		newRollback(),
		newMaintain(),
		newStop(),
		newStart(),
		newDestroy(),
		group(newPower()),
		newValidate(),
		newFmt(),
	)
	addGroup(root, "A cluster made by hand, on its machines:",
		newInit(),
		newJoin(),
		newJoinCommand(),
		group(newToken()),
		group(newUpgrade()),
		newReset(),
	)
	addGroup(root, "Any cluster:",
		newStatus(),
		newDoctor(),
		newKubeconfig(),
		newKubectl(),
		newHelm(),
		group(newCerts()),
		group(newEtcd()),
		group(newImage()),
		group(newNode()),
		newUndelete(),
		newRestore(),
		newExport(),
	)
	addGroup(root, "Tests and tools:",
		group(newDrill()),
		group(newLab()),
		group(newBundle()),
		newVersion(kubeversion.Known().Names()),
	)
	root.AddCommand(newMan())
	return root
}

// addGroup adds verbs that help lists together.
func addGroup(root *cobra.Command, title string, verbs ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, verb := range verbs {
		verb.GroupID = title
		root.AddCommand(verb)
	}
}

// group makes cmd one that only gathers verbs: alone it shows its help, with anything but one of them it fails.
func group(cmd *cobra.Command) *cobra.Command {
	cmd.Args = cobra.NoArgs
	cmd.DisableFlagsInUseLine = true
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	return cmd
}
