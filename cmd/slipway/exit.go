package main

import (
	"errors"
	"io"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/ui"
)

// verdict is the exit code that err stands for. The error is nil where the code says it all.
func verdict(begun bool, err error) (int, error) {
	coded := new(exitError)
	switch {
	case err == nil:
		return exit.Done, nil
	case errors.As(err, &coded):
		if coded.err == nil {
			err = nil
		}
		return coded.code, err
	case !begun:
		return exit.Input, err // there is no such verb, or it takes no such flags or arguments
	}
	return exit.Failed, err
}

// reportError shows on stderr why the command failed, in the format that -o asks for; a format that is
// itself the mistake is told of in text.
func reportError(root *cobra.Command, begun bool, err error) {
	name, flagErr := root.PersistentFlags().GetString("output")
	if !begun {
		name, flagErr = askedFormat(os.Args[1:]), nil
	}
	format, unknown := ui.ParseFormat(name)
	if flagErr != nil || unknown != nil {
		format = ui.Text
	}
	ui.New(os.Stdout, os.Stderr, format).Error(err)
}

// askedFormat looks for -o among arguments that could not be read to their end, and in the environment.
func askedFormat(args []string) string {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	flags.SetOutput(io.Discard)
	name := flags.StringP("output", "o", "", "")
	_ = flags.Parse(args)                                                  // what is wrong with them is being reported
	if *name == "" && (flags.Arg(0) != "node" || flags.Arg(1) == "lost") { // the machine's side takes nothing from there
		return os.Getenv(variable("output"))
	}
	return *name
}
