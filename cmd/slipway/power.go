package main

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/power"
	"github.com/slipway/slipway/distro/kube/bmc"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/ui"
)

// powerActions returns the states that each action of node power switches a machine to.
func powerActions() map[string][]bmc.Power {
	return map[string][]bmc.Power{"status": nil, "on": {bmc.On}, "off": {bmc.Off}, "cycle": {bmc.Off, bmc.On}}
}

func newNodePower() *cobra.Command {
	var flags clusterFlags
	cmd := &cobra.Command{
		Use:   "power status|on|off|cycle [NODE…]",
		Short: "Switch machines on and off through their BMCs",
		Long: `Power talks to a machine's management controller (BMC) by Redfish, straight from this computer. The
node needs a bmc block in the cluster file. It works without a cluster.

  status  shows which machines are on; without NODE, all that have a BMC
  on      switches a machine on, and does not wait for the boot
  off     asks, and cuts the power at once: data that is not on the disk is lost
  cycle   is off, then on. A worker with fence = true stays off up to a minute, so its pods move`,
		Example: `  slipway node power status
  slipway node power cycle w-1`,
		Args: asUsed,
		ValidArgsFunction: func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return slices.Sorted(maps.Keys(powerActions())), cobra.ShellCompDirectiveNoFileComp
			}
			return declaredNames(&flags)(cmd, args, typed)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			states, known := powerActions()[args[0]]
			if !known {
				return exit.Errorf(exit.Input, "the first argument is %q: expected status, on, off or cycle", args[0])
			}
			flags.noSSHFiles = args[0] != "cycle"
			r, err := flags.runnerOfFile(cmd)
			if err != nil {
				return err
			}
			names, err := flags.chooseNodes(cmd, r.cluster, args[1:])
			if err != nil {
				return err
			}
			nodes, err := power.NodesWithBMC(r.cluster, names...)
			if err != nil {
				return exit.Wrap(err).WithCode(exit.Input)
			}
			if states == nil {
				found, err := power.ReadStates(cmd.Context(), nodes...)
				return errors.Join(showPower(r.out, found...), err)
			}
			r.query, r.options.ReadOnly = true, true
			var switched []power.State
			err = flags.forEachNode(r, args[1:], func(name string) error {
				n := nodes[slices.Index(nodeNames(nodes), name)]
				if _, err := operate(r, power.Set(n, states...), nil); err != nil {
					return err
				}
				switched = append(switched, power.State{Node: name, BMC: n.BMC.Address, Power: states[len(states)-1]})
				return nil
			})
			if len(switched) == 0 {
				return err
			}
			return errors.Join(showPower(r.out, switched...), err)
		},
	}
	flags.addChange(cmd)
	flags.addSelector(cmd)
	return cmd
}

func showPower(o *ui.Output, states ...power.State) error {
	var rows [][]string
	for _, s := range states {
		rows = append(rows, []string{s.Node, strings.ToLower(string(s.Power)), s.BMC})
	}
	return o.Table(states, []string{"NODE", "POWER", "BMC"}, rows)
}
