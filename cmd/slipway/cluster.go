package main

import (
	"context"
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
	"k8s.io/apimachinery/pkg/labels"

	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/redact"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
)

const defaultFile = "cluster.hcl"

// clusterFlags are those of every verb that reads the cluster's file.
type clusterFlags struct {
	files            []string    // none for [defaultFile]
	named            func() bool // the files stand on the command line
	vars             varsFlag
	environment      map[string]string // the variables that the last load has taken from there
	sensitive        *redact.Filter    // of the last load
	varFiles         []string
	trusted          trustFlag
	timeout          time.Duration
	selector         string
	keysInMemory     bool
	breakLock        bool
	failedRehearsal  bool
	replacesOriginal bool
	installsSecrets  bool // all secrets of the file are read and checked before the command begins
	noSSHFiles       bool // SSH keys and known_hosts need not be there
}

func (f *clusterFlags) add(cmd *cobra.Command) {
	f.addFile(cmd)
	timeoutFlag(cmd.Flags(), &f.timeout)
}

// addFile adds those that say what the cluster is.
func (f *clusterFlags) addFile(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.VarP(fileFlag{f}, "file", "f", "the cluster file; can be repeated for a cluster in several files (default "+defaultFile+")")
	f.named = func() bool { return given(flags.Lookup("file")) }
	flags.Var(&f.vars, "var", "set a variable of the cluster file; can be repeated")
	flags.StringArrayVar(&f.varFiles, "var-file", nil, "read variables from a file")
	f.trusted.add(cmd)
	_ = cmd.MarkFlagFilename("file", "hcl") // fails only for a flag that does not exist
	cmd.Args = pointToFile(cmd.Args)
}

// addChange is [clusterFlags.add] for a command that changes the cluster.
func (f *clusterFlags) addChange(cmd *cobra.Command) {
	f.add(cmd)
	changeFlags(cmd)
}

// addSelector adds the flag that chooses nodes by their labels: see [clusterFlags.chooseNodes].
func (f *clusterFlags) addSelector(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&f.selector, "selector", "l", "", "choose nodes by their labels, as in kubectl: rack=a,gpu!=true")
}

// chooseNodes returns names, or the names of the nodes of c that the selector matches. It returns none only if the
// operator has given neither.
func (f *clusterFlags) chooseNodes(cmd *cobra.Command, c *config.Cluster, names []string) ([]string, error) {
	if len(names) == 0 && cmd.Flags().Changed("node") { // as with a shell variable that is not set
		return nil, exit.FlagErrorf("node", "it is empty: expected the name of a node")
	}
	if !cmd.Flags().Changed("selector") {
		return slices.Compact(slices.Sorted(slices.Values(names))), nil
	}
	selector, err := f.parseSelector(names)
	if err != nil {
		return nil, err
	}
	for _, n := range c.Nodes {
		if n.Role != config.LoadBalancer && selector.Matches(n.AllLabels()) {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return nil, exit.FlagErrorf("selector", "no node of %s matches %s", c.File, selector)
	}
	return names, nil
}

// parseSelector returns the value of -l. It refuses an empty one, and one beside names of nodes.
func (f *clusterFlags) parseSelector(names []string) (labels.Selector, error) {
	if len(names) > 0 {
		return nil, exit.FlagErrorf("selector", "give names of nodes or a selector, not both")
	}
	selector, err := labels.Parse(f.selector)
	if err != nil {
		return nil, exit.FlagErrorf("selector", "%w", err)
	}
	if selector.Empty() { // as with a shell variable that is not set
		return nil, exit.FlagErrorf("selector", "it is empty: expected labels, such as rack=a")
	}
	return selector, nil
}

// requireNodes is like [clusterFlags.chooseNodes], but fails if the operator has chosen none.
func (f *clusterFlags) requireNodes(r runner, names []string) ([]string, error) {
	names, err := f.chooseNodes(r.cmd, r.cluster, names)
	if err == nil && len(names) == 0 {
		return nil, exit.Errorf(exit.Input, "NODE is missing: %s takes names of nodes, or -l with their labels", r.cmd.CommandPath())
	}
	return names, err
}

// forEachNode calls do for the chosen nodes, of which there must be some, and stops at the first error. A dry run shows all.
func (f *clusterFlags) forEachNode(r runner, names []string, do func(name string) error) error {
	names, err := f.requireNodes(r, names)
	if err != nil {
		return err
	}
	var shown previews
	for _, name := range names {
		if err := shown.next(do(name)); err != nil {
			return err
		}
	}
	return shown.end(nil)
}

// addKeysInMemory adds the flag that keeps the cluster's keys off the disk. A command that would save them must use
// [clusterFlags.runner].
func (f *clusterFlags) addKeysInMemory(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.keysInMemory, "keys-in-memory", false, "read the cluster's keys from its control planes, and write none to the state directory")
}

func timeoutFlag(flags *pflag.FlagSet, timeout *time.Duration) {
	flags.Var((*waiting)(timeout), "timeout", fmt.Sprintf("longest wait for one condition, such as a node becoming Ready (default %s)", reach.DefaultTimeout))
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

// paths returns the cluster's files, at least one.
func (f *clusterFlags) paths() []string {
	if len(f.files) == 0 {
		return []string{defaultFile}
	}
	return f.files
}

func (f *clusterFlags) load() (*config.Cluster, error) { return f.loadWith(config.LoadOptions{}) }

// loadWith reads the cluster's files with options, and those that the flags give.
func (f *clusterFlags) loadWith(options config.LoadOptions) (*config.Cluster, error) {
	if err := f.safe(); err != nil {
		return nil, exit.Wrap(err).WithCode(exit.Input)
	}
	vars, err := f.vars.opened()
	if err != nil {
		return nil, err
	}
	f.environment = map[string]string{}
	options.FromEnvironment = func(name, text string) { f.environment[name] = text }
	options.Vars, options.VarFiles, options.More = vars, f.varFiles, f.paths()[1:]
	options.NoSSH, options.SkipSecrets = f.noSSHFiles, !f.installsSecrets
	c, err := config.Read(f.paths()[0], options)
	if err != nil {
		return nil, exit.Wrap(err).WithCode(exit.Input)
	}
	c.TrustedBundles, f.sensitive = f.trusted.plus(c.TrustedBundles), redact.New(c.Sensitive())
	return c, nil
}

// safe refuses to root a file that lies in the working directory, where other users may have put it, and that nobody has named. It says which
// keys root uses, and on which machines.
func (f *clusterFlags) safe() error {
	if os.Geteuid() != 0 || f.named() {
		return nil
	}
	for _, path := range f.paths() { // the reader reports what else is wrong with a file
		if err := safefile.Check(path); !filepath.IsAbs(path) && errors.Is(err, safefile.ErrUnsafe) {
			return fmt.Errorf("%w: to use it all the same, name it: -f %s", err, path)
		}
	}
	return nil
}

// followOn runs work on the cluster c under a live display. The display is closed before anything else is written.
func followOn(out *ui.Output, c *config.Cluster, timeout time.Duration, title string, query bool, options reach.Options, work func(*reach.Reach) error) (live.Feed, error) {
	return followNodes(out, c, c.Nodes, timeout, title, query, options, work)
}

// followNodes is followOn with a display that shows only these nodes.
func followNodes(
	out *ui.Output, c *config.Cluster, nodes []config.Node, timeout time.Duration, title string, query bool,
	options reach.Options, work func(*reach.Reach) error,
) (live.Feed, error) {
	course := live.Options{Title: strings.TrimSpace(title + " " + c.Name), Query: query}
	for _, n := range nodes {
		course.Nodes = append(course.Nodes, n.Name)
	}
	feed := out.StartProgress(course)
	defer feed.Close()
	options.Timeout = timeout
	via, err := reach.Open(c, feed, options)
	if err != nil {
		return feed, err
	}
	defer via.Close()
	return feed, operation.ExplainWebhook(context.Background(), via, work(via))
}

// which is the cluster that -f names, or else the one that this machine itself keeps, and here then the machine's name in it.
func (f *clusterFlags) which(cmd *cobra.Command) (c *config.Cluster, here string, err error) {
	own, here, warning, err := declaration.SalvageLocal(reach.Local{})
	switch {
	case cmd.Flags().Changed("file") || errors.Is(err, fs.ErrNotExist):
		c, err = f.load()
		return c, "", err
	case err != nil:
		return nil, "", err
	case warning != "":
		fmt.Fprintln(cmd.ErrOrStderr(), "Warning:", warning)
	}
	if !slices.ContainsFunc(own.ControlPlanes(), func(n config.Node) bool { return n.Name == here }) {
		return nil, "", exit.Errorf(exit.Input, "this machine is a worker, and holds no keys of the cluster: run this on %s, or name the cluster's file with -f", own.ControlPlanes()[0].Name)
	}
	own.TrustedBundles = f.trusted.plus(own.TrustedBundles)
	return own, here, nil
}

// viewHere returns the options of a command that only reads, on the machine that here names, or on none.
func viewHere(here string) reach.Options { return reach.Options{LocalNode: here, ReadOnly: true} }

// onCluster runs a short query on the cluster that -f names, or else on the one that this machine keeps.
func onCluster(cmd *cobra.Command, flags *clusterFlags, work func(*reach.Reach) error) error {
	return onClusterWith(cmd, flags, true, logOf(cmd).orDiscard(), work)
}

// onClusterWith is onCluster for a command that locks the state directory, unless readOnly is set. The reach sends its
// events to sink.
func onClusterWith(
	cmd *cobra.Command, flags *clusterFlags, readOnly bool, sink event.Sink, work func(*reach.Reach) error,
) error {
	c, here, err := flags.which(cmd)
	if err != nil {
		return err
	}
	via, err := reach.Open(c, sink, reach.Options{LocalNode: here, ReadOnly: readOnly, Timeout: flags.timeout})
	if err != nil {
		return err
	}
	defer via.Close()
	return operation.ExplainWebhook(cmd.Context(), via, work(via))
}
