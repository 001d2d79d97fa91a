//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/base/event"
)

// labSink prints the lab's progress: lines for people, events for programs.
func labSink(cmd *cobra.Command) event.Sink {
	out, err := output(cmd)
	if err != nil {
		return event.Discard // never: it was asked for before the verb began
	}
	show := out.Events()
	if show == nil {
		show = event.SinkFunc(func(e event.Event) {
			subject := strings.TrimSpace(e.Node + " " + e.Subject)
			if e.Node != "" {
				subject = e.Node
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "%s: %s\n", subject, e.Message)
		})
	}
	return event.SinkFunc(func(e event.Event) {
		logOf(cmd).orDiscard().Emit(e)
		if !out.Quiet || e.Kind == event.Warning {
			show.Emit(e)
		}
	})
}

// labMachineNames completes names of machines, each once.
func labMachineNames(cmd *cobra.Command, given []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	l, err := openLab(cmd)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp // what is wrong is told when the verb is run
	}
	if cmd.Name() == "exec" && len(given) > 0 {
		return nil, cobra.ShellCompDirectiveDefault // the rest is a command
	}
	for _, m := range l.Machines() {
		if !slices.Contains(given, m.Name) {
			names = append(names, m.Name)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
