package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/ui"
)

// addGlobalFlags adds those of every verb.
func addGlobalFlags(root *cobra.Command) {
	flags := root.PersistentFlags()
	flags.StringP("output", "o", "text", "output format: text, json or yaml")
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
	return logOf(cmd).open(cmd)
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
	o := ui.New(cmd.OutOrStdout(), cmd.ErrOrStderr(), format)
	if o.Quiet, err = cmd.Flags().GetBool("quiet"); err != nil {
		return nil, err
	}
	o.Log = logOf(cmd).sink
	return o, nil
}
