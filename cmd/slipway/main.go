// Command slipway makes Kubernetes clusters out of bare machines.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/ui"
)

func main() {
	defer exit.OnPanic()
	exit.AbortOnFatalErrors()
	os.Exit(run())
}

// run is main for tests: testscript calls it in-process.
func run() int {
	ctx := interruptible()
	root, begun := newRoot(), false
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if err := prepare(cmd); err != nil {
			return err
		}
		begun = true
		return nil
	}
	cmd, err := root.ExecuteContextC(ctx)
	if err != nil && !begun {
		err = explained(root, os.Args[1:], err)
	}
	code, err := verdict(begun, err)
	if err != nil {
		reportError(cmd, begun, err)
	}
	logOf(root).end(code, err)
	return code
}

func init() { cobra.EnableCommandSorting = false } // the help lists commands in the order of their use

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "slipway",
		Short: "Create and manage Kubernetes clusters on your own machines",
		Long: `Slipway creates highly available, vanilla Kubernetes clusters on bare Linux machines over SSH, and
keeps them in the state that you declared. You describe the cluster in one HCL file. Plan shows the
changes, and apply makes them. The machines need no internet.

Plan and apply always cover the whole cluster, and install from a bundle beside the file or the program.

A word means the same in every command that has it:
  -f FILE           the cluster file, by default cluster.hcl; repeat it for a cluster in several files
  --var NAME=VALUE  a variable of the cluster file; --var-file FILE reads several
  NODE… or -l       where a command takes nodes: by name, or by label as in -l rack=a
  --dry-run         show what a command would change, and change nothing
  --yes             do not ask
  --gone NODE       this machine is dead for good
  --accept RISK     agree to what --yes does not cover; a refusal prints the exact flag

Exit codes:
  0  success
  1  failure
  2  changes are pending (plan, --dry-run, fmt --check, backup diff), or backup verify is incomplete
  3  the file or a flag is wrong, or consent is missing
  4  a machine is unreachable or unfit
  5  etcd has lost its quorum
  6  a node failed after a change and was rolled back
  7  a drill missed a goal
  8  done, but machines that do not answer were skipped

Environment:
  SLIPWAY_FILE            used if --file is not given; a colon separates several files
  SLIPWAY_OUTPUT          the same for --output
  SLIPWAY_TIMEOUT         the same for --timeout
  SLIPWAY_LOG             the same for --log
  SLIPWAY_KEYS_IN_MEMORY  the same for --keys-in-memory
  SLIPWAY_VAR_name        value of a variable in the cluster file, unless --var gives one
  SLIPWAY_SSH_CONFIG      a file to read instead of ~/.ssh/config, or "none"
  NO_COLOR                any value turns colours off`,
		Example: `  slipway new --name prod --control-planes A,B,C --workers D,E --endpoint ADDRESS
  slipway node scan                          accept the SSH host keys of all new machines
  slipway apply                              after each edit: a node added or deleted, a new version
  slipway apply --gone cp-2                  after you have replaced a dead node in the file
  slipway node out w-1                       drain it; node in brings it back
  slipway node power cycle w-1               through its BMC
  slipway maintain w-1 --reboot always       drain, reboot and check; without names, all machines
  slipway backup create PATH --recipients-file KEY.pub
  slipway backup restore BACKUP
  slipway backup undelete -n shop            one namespace, from the newest backup
  slipway kubeconfig --user ann --ttl 30d    then bind a role with kubectl
  slipway certs revoke ann
  slipway token create --print-join-command  on a control plane, or with -f`,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.SetFlagErrorFunc(wrongFlag)
	showSwitchesPlainly(root)
	addGlobalFlags(root)
	root.Version = thisVersion(kubeversion.Known().Names()).String()
	root.SetVersionTemplate("slipway {{.Version}}\n")
	// one line per verb, in the order of help
	addGroup(root, "A cluster that a file describes, over SSH:",
		newNew(),
		newValidate(),
		newFmt(),
		newPlan(),
		newApply(),
		newRollback(),
		newDestroy(),
		newExport(),
	)
	addGroup(root, "A cluster made by hand, on its machines, as with kubeadm:",
		newInit(),
		newJoin(),
		newReset(),
		group(newToken()),
		group(newUpgrade()),
	)
	addGroup(root, "Use and operate a cluster:",
		newStatus(),
		newDoctor(),
		newKubeconfig(),
		newKubectl(),
		newHelm(),
		newMaintain(),
		newStop(),
		newStart(),
		group(newNode()),
		group(newBackup()),
		group(newEtcd()),
		group(newCerts()),
		group(newImage()),
	)
	addGroup(root, "Tests and tools:",
		group(newDrill()),
		group(newLab()),
		group(newBundle()),
		newVersion(kubeversion.Known().Names()),
	)
	addManPages(root)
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
// Its line in the help names them.
func group(cmd *cobra.Command) *cobra.Command {
	var verbs []string
	for _, verb := range cmd.Commands() {
		if !verb.Hidden {
			verbs = append(verbs, verb.Name())
		}
	}
	cmd.Long = cmp.Or(cmd.Long, cmd.Short+".")
	cmd.Short += ": " + strings.Join(verbs, ", ")
	cmd.Args = cobra.NoArgs
	cmd.DisableFlagsInUseLine = true
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	return cmd
}

// addGlobalFlags adds those of every verb.
func addGlobalFlags(root *cobra.Command) {
	flags := root.PersistentFlags()
	flags.StringP("output", "o", "text", "output format: text, json or yaml; for plan also markdown")
	flags.BoolP("quiet", "q", false, "show only answers, warnings and errors")
	flags.Var(new(runLog), "log", "also write all events and remote commands to a file, for a bug report")
	_ = root.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"text", "json", "yaml"}, cobra.ShellCompDirectiveNoFileComp)) // fails only for a flag that does not exist
}

// prepare looks at the flags before a verb begins, and opens the log.
func prepare(cmd *cobra.Command) error {
	if err := errors.Join(misread(cmd), checkFlagRules(cmd)); err != nil {
		return err
	}
	if err := readEnvironment(cmd); err != nil {
		return err
	}
	if _, err := output(cmd); err != nil {
		return err
	}
	log := logOf(cmd)
	if err := log.open(cmd); err != nil || log.sink == nil {
		return err
	}
	lines, hide := log.sink, hideOf(cmd)
	log.sink = event.SinkFunc(func(e event.Event) {
		e.Message = hide(e.Message)
		lines.Emit(e)
	})
	return nil
}

// output is where the verb writes, as the global flags want it.
func output(cmd *cobra.Command) (*ui.Output, error) {
	name, err := cmd.Flags().GetString("output")
	if err != nil {
		return nil, err
	}
	format, err := ui.ParseFormat(name)
	if err != nil {
		return nil, exit.Wrap(err).WithCode(exit.Input)
	}
	if format == ui.Markdown && cmd.CommandPath() != "slipway plan" {
		return nil, exit.New(exit.Input, "only `slipway plan` has the output format markdown", "use text, json or yaml")
	}
	o := ui.New(cmd.OutOrStdout(), cmd.ErrOrStderr(), format)
	if o.Quiet, err = cmd.Flags().GetBool("quiet"); err != nil {
		return nil, err
	}
	o.Log, o.Call, o.Hide = logOf(cmd).sink, callOf(cmd), hideOf(cmd)
	return o, nil
}

// variables are the flags that the environment can set, SLIPWAY_FILE for --file. There are no others: whoever agrees to something dangerous says
// so each time. Not every variable that begins with SLIPWAY_ is a flag: SLIPWAY_VAR_name is none.
func variables() []string { return []string{"file", "output", "timeout", "log", "keys-in-memory"} }

// fromEnvironment is the annotation of a flag that has its value from there.
const fromEnvironment = "slipway_environment"

// given reports whether the flag stands on the command line.
func given(flag *pflag.Flag) bool { return flag.Changed && len(flag.Annotations[fromEnvironment]) == 0 }

func variable(flag string) string {
	return "SLIPWAY_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// readEnvironment gives cmd's flags the values of their variables. Flags on the command line win.
func readEnvironment(cmd *cobra.Command) error {
	for c := cmd; c != nil; c = c.Parent() {
		if c.Hidden { // what runs on machines does as the operator's process tells it
			return nil
		}
	}
	for _, name := range variables() {
		flag, value := cmd.Flags().Lookup(name), os.Getenv(variable(name))
		if flag == nil || flag.Changed || value == "" || name == "file" && cmd.Name() == "init" { // whose file declares one machine
			continue
		}
		if flag.Changed = true; cmd.ValidateFlagGroups() != nil {
			flag.Changed = false // a flag that excludes it was given, and wins
			continue
		}
		values := []string{value}
		if name == "file" {
			values = filepath.SplitList(value)
		}
		for _, one := range values {
			err := flag.Value.Set(one)
			if name == "output" {
				_, err = ui.ParseFormat(one)
			}
			if err != nil {
				return fmt.Errorf("%s is %q: %w", variable(name), value, err)
			}
		}
		if err := cmd.Flags().SetAnnotation(name, fromEnvironment, []string{variable(name)}); err != nil {
			return err
		}
	}
	return nil
}

// quietExit ends the program with this exit code, and prints no error. The command has already shown its result.
type quietExit int

func (q quietExit) Error() string { return fmt.Sprintf("exit %d", int(q)) }

// verdict returns the exit code for err, and the error to print, if any. begun is false if the arguments were refused.
func verdict(begun bool, err error) (int, error) {
	if quiet, ok := errors.AsType[quietExit](err); ok && len(ui.Failures(err)) == 1 {
		return int(quiet), nil
	}
	code := exit.Code(err)
	if code == exit.Failed && !begun {
		return exit.Input, err
	}
	return code, err
}

// reportError shows on stderr why the command failed, in the format that -o asks for; a format that is
// itself the mistake is told of in text.
func reportError(cmd *cobra.Command, begun bool, err error) {
	name, flagErr := cmd.Root().PersistentFlags().GetString("output")
	if !begun {
		name, flagErr = askedFormat(os.Args[1:]), nil
	}
	format, unknown := ui.ParseFormat(name)
	if flagErr != nil || unknown != nil {
		format = ui.Text
	}
	o := ui.New(os.Stdout, os.Stderr, format)
	o.Call, o.Hide = callOf(cmd), hideOf(cmd)
	o.AdaptRemedy = func(advice string) string { return referToApply(cmd, advice) }
	o.Error(err)
}

// askedFormat looks for -o among arguments that could not be read to their end, and in the environment.
func askedFormat(args []string) string {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	flags.SetOutput(io.Discard)
	name := flags.StringP("output", "o", "", "")
	_ = flags.Parse(args)                                              // what is wrong with them is being reported
	if cmd, _, _ := newRoot().Find(args); *name == "" && !cmd.Hidden { // the machine's side takes nothing from there
		return os.Getenv(variable("output"))
	}
	return *name
}
