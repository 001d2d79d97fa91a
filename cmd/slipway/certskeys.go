package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui"
)

// keysCommand is one run of certs rotate or certs extend over SSH.
type keysCommand struct {
	cmd         *cobra.Command
	out         *ui.Output
	cluster     *config.Cluster
	flags       *clusterFlags
	dryRun, yes bool
}

func (k keysCommand) showsPlan() bool { return k.dryRun || !k.yes }

// query runs work, which changes nothing, under a live display.
func (k keysCommand) query(work func(*fleet.Fleet) error) error {
	_, err := followOn(k.out, k.cluster, k.flags.timeout, "certs "+k.cmd.Name(), true, k.flags.options(), work)
	return err
}

// change runs work under a live display.
func (k keysCommand) change(work func(*fleet.Fleet) error) error {
	_, err := followOn(k.out, k.cluster, k.flags.timeout, "certs "+k.cmd.Name(), false, k.flags.options(), work)
	return err
}

// ask returns an error unless the operator agrees to the sentence.
func (k keysCommand) ask(sentence string) error {
	return agreed(k.cmd, k.cluster.Name, "\n%s.\nType the cluster's name, %s, to go on: ", sentence, k.cluster.Name)
}

// stepRows returns a row for each step, with its name and what it does after the cells in before.
func stepRows(steps []plan.Step, before ...string) (rows [][]string) {
	for _, s := range steps {
		does := s.Does
		if len(s.Nodes) > 0 {
			does = strings.Join(sanitize.Lines(s.Nodes, 5), ", ") + ": " + does
		}
		rows = append(rows, append(slices.Clone(before), s.Name, does))
	}
	return rows
}
