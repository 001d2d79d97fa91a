//go:build linux

package main

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/lab"
)

// labMachines makes the list of machines out of lab up's flags.
func labMachines(subnet netip.Prefix, nodes map[string]string, controlPlanes, workers int) ([]lab.Machine, error) {
	var machines []lab.Machine
	var faults []error
	for name, address := range nodes {
		a, err := netip.ParseAddr(address)
		if err != nil {
			faults = append(faults, fmt.Errorf("--nodes %s: %w", name, err))
		}
		machines = append(machines, lab.Machine{Name: name, Address: a})
	}
	slices.SortFunc(machines, func(a, b lab.Machine) int { return a.Address.Compare(b.Address) })
	for _, row := range []struct {
		flag, prefix string
		count, first int
	}{{"--control-planes", "cp-", controlPlanes, 11}, {"--workers", "w-", workers, 21}} {
		if row.count < 0 || row.count > 10 && row.flag == "--control-planes" || row.count > 200 {
			faults = append(faults, fmt.Errorf("%s %d: the lab has room for 10 control planes and 200 workers", row.flag, row.count))
			continue
		}
		address := subnet.Masked().Addr()
		for range row.first - 1 {
			address = address.Next()
		}
		for i := range row.count {
			address = address.Next()
			machines = append(machines, lab.Machine{Name: fmt.Sprintf("%s%d", row.prefix, i+1), Address: address})
		}
	}
	if len(machines) == 0 && len(faults) == 0 {
		faults = append(faults, errors.New("no machines: say --control-planes 3 --workers 2, or --nodes name=address,…"))
	}
	return machines, errors.Join(faults...)
}

// setLabKinds gives the machines the kinds that --kinds names.
func setLabKinds(machines []lab.Machine, kinds map[string]string) error {
	for name, kind := range kinds {
		i := slices.IndexFunc(machines, func(m lab.Machine) bool { return m.Name == name })
		if i < 0 {
			return fmt.Errorf("--kinds %s=%s: --nodes, --control-planes and --workers give no machine %s", name, kind, name)
		}
		if !slices.Contains(lab.KindNames(), kind) {
			return fmt.Errorf("--kinds %s=%s: want one of %s", name, kind, strings.Join(lab.KindNames(), ", "))
		}
		machines[i].Kind = kind
	}
	return nil
}

func newLabList() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the lab's machines and their state",
		Args:  asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			all, err := l.List()
			if err != nil {
				return err
			}
			out, err := output(cmd)
			if err != nil {
				return err
			}
			var rows [][]string
			for _, s := range all {
				state, cable := "off", "-"
				if s.On {
					state, cable = "on", "plugged in"
				}
				if s.Disconnected {
					cable = "cut"
				}
				rows = append(rows, []string{s.Name, s.Address.String(), state, cable, s.Veth, strconv.Itoa(s.PID)})
			}
			return out.Table(all, []string{"NAME", "ADDRESS", "STATE", "CABLE", "VETH", "PID"}, rows)
		},
	}
}

func newLabCheck() *cobra.Command {
	return &cobra.Command{
		Use:               "check [MACHINE…]",
		Short:             "Test whether the machines can run containers",
		ValidArgsFunction: labMachineNames,
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			if len(args) == 0 {
				for _, m := range l.Machines() {
					args = append(args, m.Name)
				}
			}
			var faults []error
			for _, name := range args {
				faults = append(faults, l.Check(cmd.Context(), name))
			}
			return errors.Join(faults...)
		},
	}
}
