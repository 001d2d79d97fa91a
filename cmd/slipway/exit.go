package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/ui"
)

// quietExit ends the program with this exit code, and prints no error. The command has already shown its result.
type quietExit int

func (q quietExit) Error() string { return fmt.Sprintf("exit %d", int(q)) }

// verdict returns the exit code for err, and the error to print, if any. begun is false if the arguments were refused.
func verdict(begun bool, err error) (int, error) {
	if quiet, ok := errors.AsType[quietExit](err); ok {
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
