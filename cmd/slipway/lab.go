//go:build linux

package main

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/lab"
)

func newLab() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "lab",
		Short: "Run test machines on this computer",
		Long: `A lab is a set of test machines on this computer. Each is a systemd-nspawn container with a real
systemd and sshd. The lab's folder holds the SSH key (id_ed25519), known_hosts, an ssh_config for
ssh -F, and ops-password, the sudo password of the user ops. The users root and admin need no
password. A lab needs root, and Debian's packages systemd-container and mmdebstrap.

The machines have a BMC. It serves Redfish on the subnet's first address, port 8623, for the user
admin. The folder holds bmc-password and bmc.crt. Each machine is the system of its name.`,
	}
	cmd.PersistentFlags().String("name", lab.DefaultName, "name of the lab, if there are several on this computer")
	cmd.PersistentFlags().String("dir", "", "the lab's folder (default build/lab, or build/lab-NAME)")
	cmd.AddCommand(newLabUp(), newLabDown(), newLabList(), newLabExec(), newLabCheck(), newLabBMC(),
		labAct("kill", "Cut a machine's power: the processes are gone, the disk stays", (*lab.Lab).Kill),
		newLabStart(),
		labAct("disconnect", "Pull a machine's network cable", (*lab.Lab).Disconnect),
		labAct("connect", "Plug a machine's network cable in again", (*lab.Lab).Reconnect))
	return cmd
}

// labDir is the folder of the lab that the flags name.
func labDir(cmd *cobra.Command) (string, error) {
	dir, err := cmd.Flags().GetString("dir")
	if err != nil || dir != "" {
		return dir, err
	}
	name, err := cmd.Flags().GetString("name")
	return lab.DefaultDir(name), err
}

func openLab(cmd *cobra.Command) (*lab.Lab, error) {
	dir, err := labDir(cmd)
	if err != nil {
		return nil, err
	}
	return lab.Open(dir)
}

func newLabUp() *cobra.Command {
	var c lab.Config
	var nodes, kinds map[string]string
	var subnet string
	var controlPlanes, workers int
	var cpus float64
	var loopDisks bool
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Create the lab, start machines that are off, and add new ones",
		Example: `  slipway lab up --control-plane-count 3 --worker-count 2
  slipway lab up --control-plane-count 1 --worker-count 2 --kinds cp-1=like-ubuntu,w-1=like-rocky,w-2=minimal
  slipway lab up --name two --subnet 10.78.0.0/24 --machines a=10.78.0.5,b=10.78.0.6`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var err error
			if c.Subnet, err = netip.ParsePrefix(subnet); err != nil {
				return exit.Errorf(exit.Input, "--subnet: %w", err)
			}
			if c.Nodes, err = labMachines(c.Subnet, nodes, controlPlanes, workers); err != nil {
				return exit.Wrap(err).WithCode(exit.Input)
			}
			if err := setLabKinds(c.Nodes, kinds); err != nil {
				return exit.Wrap(err).WithCode(exit.Input)
			}
			if cpus < 0 {
				return exit.Errorf(exit.Input, "--cpus: %g is less than 0", cpus)
			}
			for i := range c.Nodes {
				c.Nodes[i].CPUs, c.Nodes[i].LoopDisk = cpus, loopDisks
			}
			_, err = lab.Up(cmd.Context(), c, labSink(cmd))
			return err
		},
	}
	f := cmd.Flags()
	f.StringToStringVar(&nodes, "machines", nil, "machines to create, as name=address,…")
	f.StringToStringVar(&kinds, "kinds", nil,
		"kinds of machines, as name=kind,…: "+strings.Join(lab.KindNames(), ", ")+" (default "+lab.DefaultKind+")")
	f.IntVar(&controlPlanes, "control-plane-count", 0, "number of control planes: cp-1, cp-2, … at .11, .12, … of the subnet")
	f.IntVar(&workers, "worker-count", 0, "number of workers: w-1, w-2, … at .21, .22, … of the subnet")
	f.StringVar(&subnet, "subnet", "10.77.0.0/24", "the lab's network, outside the cluster's pod and service ranges")
	f.Float64Var(&cpus, "cpus", 0, "processors that each machine may use, such as 0.5 (default no limit)")
	f.BoolVar(&loopDisks, "loop-disks", false, "keep each machine's disk in a file, so that lab kill loses what was not synced")
	f.BoolVar(&c.NAT, "nat", false, "two interfaces per machine, as Vagrant makes them: eth0 is 10.0.2.15 everywhere, eth1 has the address")
	f.BoolVar(&c.IPv6Only, "ipv6-only", false, "machines have no IPv4: 10.77.0.11 becomes fd00:a4d::10.77.0.11")
	cmd.MarkFlagsMutuallyExclusive("nat", "ipv6-only")
	f.StringVar(&c.Cache, "cache", "", "folder that holds the base systems (default build/cache)")
	f.StringVar(&c.Mirror, "mirror", "", "Debian mirror to build the base system from (default mmdebstrap's own)")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) (err error) {
		if c.Name, err = cmd.Flags().GetString("name"); err != nil {
			return err
		}
		if c.Dir, err = labDir(cmd); err != nil {
			return err
		}
		if c.Dir, err = filepath.Abs(c.Dir); err != nil {
			return err
		}
		self, err := os.Executable()
		c.Restart = []string{self, "lab", "start", "--rebooted", "--dir", c.Dir}
		c.BMC = []string{self, "lab", "bmc", "--dir", c.Dir}
		return err
	}
	return cmd
}

func newLabDown() *cobra.Command {
	return &cobra.Command{
		Use:   "down [MACHINE…]",
		Short: "Remove the lab, or only some machines",
		Long: `Down removes machines, disks, networks and keys. The cached base system stays. With names, it
removes only those machines, and lab up with the same flags makes them anew. With the last machine,
the lab is gone.`,
		Example: `  slipway lab down
  slipway lab down cp-2`,
		Args:              asUsed,
		ValidArgsFunction: labMachineNames,
		RunE: func(cmd *cobra.Command, machines []string) error {
			dir, err := labDir(cmd)
			if err != nil {
				return err
			}
			if len(machines) > 0 {
				return lab.RemoveMachines(dir, machines...)
			}
			return lab.Remove(dir)
		},
	}
}

func newLabStart() *cobra.Command {
	var rebooted bool
	cmd := &cobra.Command{
		Use:   "start MACHINE…",
		Short: "Switch machines on and wait for them",
		Args:  asUsed, ValidArgsFunction: labMachineNames,
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			if rebooted {
				return l.Restart(args[0])
			}
			return l.Start(cmd.Context(), labSink(cmd), args...)
		},
	}
	cmd.Flags().BoolVar(&rebooted, "rebooted", false, "the machine has just ended in a reboot")
	_ = cmd.Flags().MarkHidden("rebooted") // for what awaits the machine's end
	return cmd
}

func newLabBMC() *cobra.Command {
	return &cobra.Command{
		Use: "bmc", Short: "Serve Redfish for the machines; lab up starts it", Hidden: true, Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			return lab.ServeBMC(cmd.Context(), l)
		},
	}
}

func labAct(verb, short string, act func(*lab.Lab, string) error) *cobra.Command {
	return &cobra.Command{
		Use:   verb + " MACHINE…",
		Short: short,
		Args:  asUsed, ValidArgsFunction: labMachineNames,
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			var faults []error
			for _, name := range args {
				faults = append(faults, act(l, name))
			}
			return errors.Join(faults...)
		},
	}
}

func newLabExec() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "exec MACHINE COMMAND…",
		Short: "Run a command in a machine as root; works even if its network does not",
		Args:  asUsed, ValidArgsFunction: labMachineNames,
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			command := args[1:]
			if command[0] == "--" && len(command) > 1 { // as people are used to from kubectl exec
				command = command[1:]
			}
			run, err := l.Command(cmd.Context(), args[0], command...)
			if err != nil {
				return err
			}
			run.Stdin, run.Stdout, run.Stderr = os.Stdin, cmd.OutOrStdout(), cmd.ErrOrStderr()
			err = run.Run()
			var exit *exec.ExitError
			if errors.As(err, &exit) && exit.Exited() {
				return quietExit(exit.ExitCode()) // the command has said why
			}
			return err
		},
	}
	cmd.Flags().SetInterspersed(false) // what follows the machine belongs to the command
	return cmd
}

// labMachines makes the list of machines out of lab up's flags.
func labMachines(subnet netip.Prefix, nodes map[string]string, controlPlanes, workers int) ([]lab.Machine, error) {
	var machines []lab.Machine
	var faults []error
	for name, address := range nodes {
		a, err := netip.ParseAddr(address)
		if err != nil {
			faults = append(faults, fmt.Errorf("--machines %s: %w", name, err))
		}
		machines = append(machines, lab.Machine{Name: name, Address: a})
	}
	slices.SortFunc(machines, func(a, b lab.Machine) int { return a.Address.Compare(b.Address) })
	for _, row := range []struct {
		flag, prefix string
		count, first int
	}{{"--control-plane-count", "cp-", controlPlanes, 11}, {"--worker-count", "w-", workers, 21}} {
		if row.count < 0 || row.count > 10 && row.flag == "--control-plane-count" || row.count > 200 {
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
		faults = append(faults, errors.New("no machines: say --control-plane-count 3 --worker-count 2, or --machines name=address,…"))
	}
	return machines, errors.Join(faults...)
}

// setLabKinds gives the machines the kinds that --kinds names.
func setLabKinds(machines []lab.Machine, kinds map[string]string) error {
	for name, kind := range kinds {
		i := slices.IndexFunc(machines, func(m lab.Machine) bool { return m.Name == name })
		if i < 0 {
			return fmt.Errorf("--kinds %s=%s: --machines, --control-plane-count and --worker-count give no machine %s", name, kind, name)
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
