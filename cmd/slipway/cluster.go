package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
)

// clusterFlags are those of every verb that reads the cluster's file.
type clusterFlags struct {
	file             string
	named            func() bool // somebody chose the very file, and not one of that name in any folder
	vars             map[string]string
	varFiles         []string
	trusted          trustFlag
	timeout          time.Duration
	yes              bool
	keysInMemory     bool
	breakLock        bool
	replacesOriginal bool
	noSSHFiles       bool // SSH keys and known_hosts need not be there
}

func (f *clusterFlags) add(cmd *cobra.Command) {
	f.addFile(cmd)
	timeoutFlag(cmd.Flags(), &f.timeout)
}

// addFile adds those that say what the cluster is.
func (f *clusterFlags) addFile(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVarP(&f.file, "file", "f", "cluster.hcl", "the cluster file")
	f.named = func() bool { return given(flags.Lookup("file")) || filepath.IsAbs(f.file) }
	flags.StringToStringVar(&f.vars, "var", nil, "set a variable of the cluster file: name=value")
	flags.StringArrayVar(&f.varFiles, "var-file", nil, "read variables from a file")
	f.trusted.add(cmd)
	_ = cmd.MarkFlagFilename("file", "hcl") // fails only for a flag that does not exist
	cmd.Args = pointToFile(cmd.Args)
}

// addKeysInMemory adds the flag of commands that would save the cluster's keys. They must use [clusterFlags.runner].
func (f *clusterFlags) addKeysInMemory(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.keysInMemory, "keys-in-memory", false, "read the cluster's keys from its control planes, and write none to the state directory")
}

func timeoutFlag(flags *pflag.FlagSet, timeout *time.Duration) {
	flags.Var((*waiting)(timeout), "timeout", fmt.Sprintf("longest wait for one condition, such as a node becoming Ready (default %s)", fleet.DefaultTimeout))
}

// pointToFile says how the cluster's file is given where it came as an argument.
func pointToFile(takes cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if i := slices.IndexFunc(args, func(a string) bool { return slices.Contains([]string{".hcl", ".yaml", ".yml"}, filepath.Ext(a)) }); i >= 0 {
			return fmt.Errorf("the cluster's file is given with -f: %s -f %s", cmd.CommandPath(), args[i])
		}
		if err := takes(cmd, args); err != nil {
			return fmt.Errorf("%w; the cluster's file is given with -f", err)
		}
		return nil
	}
}

func (f *clusterFlags) load() (*config.Cluster, error) {
	if err := f.safe(); err != nil {
		return nil, exit.Wrap(err).WithCode(exit.Input)
	}
	c, err := config.Read(f.file, config.LoadOptions{Vars: f.vars, VarFiles: f.varFiles, NoSSH: f.noSSHFiles})
	if err != nil {
		return nil, exit.Wrap(err).WithCode(exit.Input)
	}
	c.TrustedBundles = f.trusted.plus(c.TrustedBundles)
	return c, nil
}

// safe refuses to root a file that lies in the working directory, where other users may have put it, and that nobody has named. It says which
// keys root uses, and on which machines.
func (f *clusterFlags) safe() error {
	if os.Geteuid() != 0 || f.named() {
		return nil
	}
	err := safefile.Check(f.file)
	if errors.Is(err, safefile.ErrUnsafe) {
		return fmt.Errorf("%w: to use it all the same, name it: -f %s", err, f.file)
	}
	return nil // what else is wrong with it is told with the file
}

// follow runs a verb's work on the cluster of the file under a live display, with its exit code by what went wrong.
func follow(out *ui.Output, flags *clusterFlags, title string, query bool, options fleet.Options, work func(*fleet.Fleet) error) (live.Feed, error) {
	c, err := flags.load()
	if err != nil {
		return nil, err
	}
	return followOn(out, c, flags.timeout, title, query, options, work)
}

// followOn is follow for a cluster that was read already. The display is closed before anything else is written.
func followOn(out *ui.Output, c *config.Cluster, timeout time.Duration, title string, query bool, options fleet.Options, work func(*fleet.Fleet) error) (live.Feed, error) {
	return followNodes(out, c, c.Nodes, timeout, title, query, options, work)
}

// followNodes is followOn with a display that shows only these nodes.
func followNodes(
	out *ui.Output, c *config.Cluster, nodes []config.Node, timeout time.Duration, title string, query bool,
	options fleet.Options, work func(*fleet.Fleet) error,
) (live.Feed, error) {
	course := live.Options{Title: strings.TrimSpace(title + " " + c.Name), Query: query}
	for _, n := range nodes {
		course.Nodes = append(course.Nodes, n.Name)
	}
	feed := out.StartProgress(course)
	defer feed.Close()
	options.Timeout = timeout
	r, err := fleet.Open(c, feed, options)
	if err != nil {
		return feed, err
	}
	defer r.Close()
	return feed, work(r)
}

// which is the cluster that -f names, or else the one that this machine itself keeps, and here then the machine's name in it.
func (f *clusterFlags) which(cmd *cobra.Command) (c *config.Cluster, here string, err error) {
	own, here, err := declaration.LoadLocal(fleet.Local{})
	switch {
	case cmd.Flags().Changed("file") || errors.Is(err, fs.ErrNotExist):
		c, err = f.load()
		return c, "", err
	case err != nil:
		return nil, "", err
	}
	if !slices.ContainsFunc(own.ControlPlanes(), func(n config.Node) bool { return n.Name == here }) {
		return nil, "", exit.Errorf(exit.Input, "this machine is a worker, and holds no keys of the cluster: run this on %s, or name the cluster's file with -f", own.ControlPlanes()[0].Name)
	}
	own.TrustedBundles = f.trusted.plus(own.TrustedBundles)
	return own, here, nil
}

// viewHere returns the options of a command that only reads, on the machine that here names, or on none.
func viewHere(here string) fleet.Options { return fleet.Options{LocalNode: here, ReadOnly: true} }

// onCluster runs a short query on the cluster that -f names, or else on the one that this machine keeps.
func onCluster(cmd *cobra.Command, flags *clusterFlags, work func(*fleet.Fleet) error) error {
	return onClusterWith(cmd, flags, true, logOf(cmd).orDiscard(), work)
}

// onClusterWith is onCluster for a command that locks the state directory, unless readOnly is set. The fleet sends its
// events to sink.
func onClusterWith(
	cmd *cobra.Command, flags *clusterFlags, readOnly bool, sink event.Sink, work func(*fleet.Fleet) error,
) error {
	c, here, err := flags.which(cmd)
	if err != nil {
		return err
	}
	r, err := fleet.Open(c, sink, fleet.Options{LocalNode: here, ReadOnly: readOnly, Timeout: flags.timeout})
	if err != nil {
		return err
	}
	defer r.Close()
	return work(r)
}
