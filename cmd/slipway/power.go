package main

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/power"
	"github.com/slipway/slipway/distro/kube/bmc"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/ui"
)

func newPower() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "power",
		Short: "Switch machines on and off through their BMCs",
		Long: `These commands talk to a machine's management controller (BMC) by Redfish, straight from this
computer. The node needs a bmc block in the cluster file. They work without a cluster.`,
	}
	cmd.AddCommand(
		newPowerStatus(),
		newPowerSwitch("on", []bmc.Power{bmc.On}, "Switch a machine on", `On switches the machine on, and waits until its BMC reports that. It does not wait for the boot.`),
		newPowerSwitch("off", []bmc.Power{bmc.Off}, "Cut a machine's power", `Off cuts the power at once, as if the plug was pulled. Data that is not on the disk is lost. The
machine's pods move to other nodes. It asks first, unless the node is a worker.`),
		newPowerSwitch("cycle", []bmc.Power{bmc.Off, bmc.On}, "Cut a machine's power, and switch it on again", `Cycle is off, then on. It asks first, unless the node is a worker. A worker with fence = true stays
off until its pods have moved, so that it is not fenced while it starts.`),
	)
	return cmd
}

func newPowerStatus() *cobra.Command {
	flags := clusterFlags{noSSHFiles: true}
	cmd := &cobra.Command{
		Use: "status [NODE…]", Short: "Show which machines are on", Example: "  slipway power status -f cluster.hcl",
		Args: asUsed, ValidArgsFunction: declaredNames(&flags),
		RunE: func(cmd *cobra.Command, names []string) error {
			o, _, nodes, err := withBMCs(cmd, &flags, names)
			if err != nil {
				return err
			}
			states, err := power.ReadStates(cmd.Context(), nodes...)
			return errors.Join(showPower(o, states...), err)
		},
	}
	flags.addFile(cmd)
	return cmd
}

func newPowerSwitch(verb string, states []bmc.Power, short, long string) *cobra.Command {
	flags := clusterFlags{noSSHFiles: verb != "cycle"}
	cmd := &cobra.Command{
		Use: verb + " NODE", Short: short, Long: long, Example: "  slipway power " + verb + " w-1 -f cluster.hcl",
		Args: asUsed, ValidArgsFunction: declaredNames(&flags),
		RunE: func(cmd *cobra.Command, names []string) error {
			o, c, nodes, err := withBMCs(cmd, &flags, names)
			if err != nil {
				return err
			}
			n := nodes[0]
			r := flags.runner(cmd, o, c, "")
			r.query, r.options.ReadOnly = true, true
			if _, err := operate(r, power.Set(n, states...), nil); err != nil {
				return err
			}
			return showPower(o, power.State{Node: n.Name, BMC: n.BMC.Address, Power: states[len(states)-1]})
		},
	}
	flags.add(cmd)
	if verb != "on" {
		yesFlag(cmd, &flags.yes)
	}
	return cmd
}

// withBMCs reads the cluster file, and finds the named nodes in it.
func withBMCs(cmd *cobra.Command, flags *clusterFlags, names []string) (o *ui.Output, c *config.Cluster, nodes []config.Node, err error) {
	if o, err = output(cmd); err != nil {
		return nil, nil, nil, err
	}
	if c, err = flags.load(); err != nil {
		return nil, nil, nil, err
	}
	if nodes, err = power.NodesWithBMC(c, names...); err != nil {
		return nil, nil, nil, exit.Wrap(err).WithCode(exit.Input)
	}
	return o, c, nodes, nil
}

func showPower(o *ui.Output, states ...power.State) error {
	var rows [][]string
	for _, s := range states {
		rows = append(rows, []string{s.Node, strings.ToLower(string(s.Power)), s.BMC})
	}
	return o.Table(states, []string{"NODE", "POWER", "BMC"}, rows)
}
