package main

import (
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// usageError adds what to type instead to err, which is about a command line that cannot be understood.
func usageError(err error, remedy string) error { return exit.Wrap(err).WithRemedy(remedy) }

// wrongFlag explains what the flags' parser did not understand.
func wrongFlag(cmd *cobra.Command, err error) error {
	remedy := ""
	if unknown := new(pflag.NotExistError); errors.As(err, &unknown) {
		typed := "--" + unknown.GetSpecifiedName()
		if short := unknown.GetSpecifiedShortnames(); short != "" {
			typed = "-" + short
			for _, arg := range os.Args[1:] { // the parser has taken off the letters that it knows
				if wrong := oneDash(cmd, arg); strings.HasSuffix(arg, short) && wrong != nil {
					return exit.Wrap(wrong).WithCode(exit.Input)
				}
			}
		}
		remedy = insteadOf(cmd, typed)
		if similar := hclfile.Closest(typed, flagNames(cmd)); remedy == "" && similar != "" {
			remedy = "did you mean " + similar + "?"
		}
	}
	return exit.Wrap(usageError(fmt.Errorf("%w: see %s --help", err, cmd.CommandPath()), remedy)).WithCode(exit.Input)
}

// oneDash is the mistake of a long flag after a single dash, as Terraform has them: -out=FILE. It is nil if arg is none.
func oneDash(cmd *cobra.Command, arg string) error {
	typed, dash := strings.CutPrefix(arg, "-")
	name, _, _ := strings.Cut(typed, "=")
	if !dash || len(name) < 2 {
		return nil
	}
	if slices.Contains([]string{"var", "token", "certificate-key"}, name) { // their values may be secret
		arg = "-" + name
	}
	if cmd.Flags().Lookup(name) != nil {
		return usageError(fmt.Errorf("%s: flags of more than one letter begin with two dashes", arg), "type -"+arg)
	}
	if remedy := insteadOf(cmd, "--"+name); remedy != "" {
		return usageError(fmt.Errorf("unknown flag: %s: see %s --help", arg, cmd.CommandPath()), remedy)
	}
	return nil
}

// misread finds a long flag after a single dash that was read as a short one with its value: -out=FILE as -o "ut=FILE".
func misread(cmd *cobra.Command) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Shorthand == "" || f.NoOptDefVal != "" {
			return
		}
		name, _, _ := strings.Cut(f.Shorthand+f.Value.String(), "=")
		if name != f.Shorthand && cmd.Flags().Lookup(name) != nil {
			err = oneDash(cmd, "-"+f.Shorthand+f.Value.String())
		}
	})
	return err
}

// explained makes of an error about the command line one that says what was probably meant. It leaves others as they are.
func explained(root *cobra.Command, args []string, err error) error {
	cmd, rest, _ := root.Find(args) // its error is err
	if wrong := misread(cmd); wrong != nil {
		return wrong
	}
	if !cmd.HasSubCommands() {
		return err
	}
	// What is behind an unknown verb is not looked at: its flags are unknown as well.
	cmd.FParseErrWhitelist.UnknownFlags = true
	if cmd.ParseFlags(rest) != nil || cmd.Flags().NArg() == 0 {
		return err
	}
	return unknownVerb(cmd, cmd.Flags().Arg(0))
}

func unknownVerb(cmd *cobra.Command, typed string) error {
	remedy := insteadOf(cmd, typed)
	if remedy == "" {
		cmd.SuggestionsMinimumDistance = 2
		var similar []string
		for _, name := range cmd.SuggestionsFor(typed) {
			similar = append(similar, cmd.CommandPath()+" "+name)
		}
		if len(similar) > 0 {
			remedy = "did you mean " + strings.Join(similar, " or ") + "?"
		}
	}
	if remedy == "" {
		remedy = cmd.CommandPath() + " --help lists the commands"
	}
	return usageError(fmt.Errorf("unknown command %q for %q", typed, cmd.CommandPath()), remedy)
}

func flagNames(cmd *cobra.Command) (names []string) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, "--"+f.Name)
		}
	})
	return names
}

// habit is what users of other tools type, and what does the same here.
type habit struct {
	under   string // the command that it is typed after; "" for any
	typed   string // words, or flags, with blanks between them; "" for any word, or none
	instead string
}

func habits() []habit {
	const byFile = "write the new version into the cluster file and run `slipway apply`. For a cluster made by hand: `slipway upgrade plan`"
	return []habit{
		{"slipway", "up create deploy install provision", "`slipway apply -f cluster.hcl` creates the cluster that the file describes, and makes every later change"},
		{"slipway", "get describe list ls ps nodes info cluster-info", "`slipway kubectl` runs kubectl on the cluster, such as `slipway kubectl get nodes`. `slipway status` shows what is wrong with it"},
		{"slipway", "delete down remove rm teardown uninstall", "`slipway destroy -f cluster.hcl` removes the whole cluster. To remove a node, delete its block from the cluster file and run `slipway apply`"},
		{"slipway", "add scale", "write a block for each new node into the cluster file and run `slipway apply`"},
		{"slipway", "diff preview show", "`slipway plan -f cluster.hcl` shows what apply would change"},
		{"slipway", "check lint", "`slipway validate -f cluster.hcl` checks the file, and `slipway plan` the machines"},
		{"slipway", "format", "`slipway fmt` aligns cluster files"},
		{"slipway", "config", "`slipway kubeconfig` prints the administrator's kubeconfig"},
		{"slipway", "snapshot", "`slipway backup create` saves a backup"},
		{"slipway", "restore", "`slipway backup restore BACKUP` restores the cluster"},
		{"slipway", "import adopt", "`slipway export` writes the cluster file of a running cluster, with which `slipway apply` can manage it"},
		{"slipway", "drain cordon uncordon logs exec", "`slipway kubectl` does this"},
		{"slipway upgrade", "", byFile},
		{"slipway upgrade", "-f --file", byFile},
		{"slipway join", "", "`slipway token create --print-join-command`, on a control plane, prints the whole command"},
		{"slipway etcd", "endpoint member ls list", "`slipway etcd status` lists the members, with their health"},
		{"slipway certs", "check-expiration", "`slipway certs list` shows when each certificate ends"},
		{"slipway node", "drain cordon", "`slipway node out` drains a machine"},
		{"slipway node", "uncordon", "`slipway node in` brings a machine back"},
		{"slipway node", "add remove delete", "write or delete the node's block in the cluster file, and run `slipway apply`"},
		{"slipway token", "new generate", "`slipway token create`"},
		{"slipway token", "rm remove revoke", "`slipway token delete`"},
		{"slipway lab", "create", "`slipway lab up`"},
		{"slipway lab", "stop", "`slipway lab kill`"},
		{"slipway lab", "ssh", "`slipway lab exec`, or ssh -F build/lab/ssh_config"},
		{"slipway lab", "delete destroy rm", "`slipway lab down`"},
		{"slipway kubeconfig", "--role --clusterrole", "a kubeconfig gives no rights. Bind a role afterwards: `slipway kubectl create clusterrolebinding NAME --clusterrole view --user NAME`"},
		{"", "--auto-approve --assume-yes", "--yes goes on without asking"},
		{"", "--force", "--yes goes on without asking. If a command refuses something else, it prints the flag that overrides this"},
		{"", "--verbose --debug -v", "--log FILE writes down every event, and every command that ran on a machine"},
		{"", "--json", "type -o json"},
		{"", "--config --filename", "the cluster's file is given with -f"},
		{"", "--target", "plan and apply always concern the whole cluster"},
		{"", "--wait", "slipway waits until everything is ready, --timeout says how long"},
		{"", "--kubernetes-version --version", "the version stands in the cluster file: `kubernetes = \"…\"`"},
	}
}

// insteadOf is what to do where someone typed a word or flag after cmd that it does not have; "" where nothing is known.
func insteadOf(cmd *cobra.Command, typed string) string {
	for _, h := range habits() {
		words := strings.Fields(h.typed)
		word := len(words) == 0 && !strings.HasPrefix(typed, "-")
		if (h.under == "" || h.under == cmd.CommandPath()) && (word || slices.Contains(words, typed)) {
			return h.instead
		}
	}
	return ""
}

// asUsed takes the arguments that the verb's usage names: "apply VERSION", "delete ID…", "verify [ARCHIVE]". It is a cobra.PositionalArgs that
// says what is missing, and not only how many.
func asUsed(cmd *cobra.Command, args []string) error {
	line, _, _ := strings.Cut(cmd.Use, " --") // a flag that the usage shows is no argument
	names := strings.Fields(line)[1:]
	least, most := 0, len(names)
	for _, name := range names {
		if !strings.HasPrefix(name, "[") {
			least++
		}
		if strings.HasSuffix(strings.TrimSuffix(name, "]"), "…") {
			most = math.MaxInt
		}
	}
	usage := strings.Join(append([]string{cmd.CommandPath()}, names...), " ")
	switch {
	case len(args) < least:
		return fmt.Errorf("%s is missing: %s", strings.TrimSuffix(names[len(args)], "…"), usage)
	case len(args) > most && most == 0:
		return fmt.Errorf("unexpected argument %q: %s takes none", args[0], usage)
	case len(args) > most:
		return fmt.Errorf("unexpected argument %q: %s", args[most], usage)
	}
	return nil
}

// checkFlagRules tells which flags are missing, or exclude each other, in plainer words than cobra's.
func checkFlagRules(cmd *cobra.Command) error {
	var wrong []string
	for _, err := range []error{cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups()} {
		if err != nil {
			wrong = append(wrong, plainRule(err.Error()))
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	text := fmt.Sprintf("%s: see %s --help", strings.Join(wrong, "; "), cmd.CommandPath())
	return usageError(errors.New(text), insteadOf(cmd, ""))
}

func plainRule(told string) string {
	for _, rule := range []struct{ told, between, plain string }{
		{`^required flag\(s\) "(.*)" not set$`, " and ", "%s must be given"},
		{`^at least one of the flags in the group \[(.*)\] is required$`, " or ", "%s must be given"},
		{`none of the others can be; \[(.*)\] were all set$`, " and ", "%s exclude each other: give one of them"},
	} {
		if found := regexp.MustCompile(rule.told).FindStringSubmatch(told); found != nil {
			names := strings.Fields(strings.ReplaceAll(found[1], `", "`, " "))
			return fmt.Sprintf(rule.plain, "--"+strings.Join(names, rule.between+"--"))
		}
	}
	return told
}
