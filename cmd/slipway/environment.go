package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/slipway/slipway/internal/ui"
)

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
		err := flag.Value.Set(value)
		if name == "output" {
			_, err = ui.ParseFormat(value)
		}
		if err != nil {
			return fmt.Errorf("%s is %q: %w", variable(name), value, err)
		}
		flag.Changed = true
		if err := cmd.Flags().SetAnnotation(name, fromEnvironment, []string{variable(name)}); err != nil {
			return err
		}
		if cmd.ValidateFlagGroups() == nil {
			continue
		}
		flag.Changed = false // a flag that excludes it was given, and wins
		if err := flag.Value.Set(flag.DefValue); err != nil {
			return err
		}
	}
	return nil
}
