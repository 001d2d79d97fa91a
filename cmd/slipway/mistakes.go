package main

import (
	"errors"
	"fmt"
	"os"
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
		if f.Shorthand == "" || f.Value.Type() != "string" {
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
