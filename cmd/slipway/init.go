package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/initialize"
	"github.com/slipway/slipway/bootstrap/local"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/token"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/ui"
)

func newInit() *cobra.Command {
	var b initialize.Options
	var balancer string
	var alone, restrict, plugin bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Create a cluster on this machine, without SSH",
		Long: `Init makes this machine the first control plane of a new cluster. Run it as root on the machine
itself. By default the node has the host's name and the address of the default route, and runs the
newest stable Kubernetes version for which it finds a bundle.

Without --single, it then prints the commands with which other machines join. They are valid for a
day. That for control planes is valid for two hours, and is printed only on a terminal, because its
key opens the cluster's CAs. Scripts run slipway token create --print-join-command --control-plane.

If more control planes are to join, give an endpoint from the start: a free address that no machine
has (--endpoint 10.0.0.100:6443). They share it. Later, only export and apply can add one.

The cluster enforces the Pod Security level baseline and refuses externalIPs in Services. A cluster
file (-f) can change both.

You can interrupt it at any moment; run it again with the same flags to finish. The settings are
stored in /var/lib/slipway/cluster/cluster.hcl, without secrets. To remove everything again,
run slipway reset.`,
		Example: `  slipway init --single                                  one machine that also runs workloads
  slipway init --endpoint 10.0.0.100:6443                the first of three control planes
  slipway init -f node.hcl --bundle slipway-VERSION-amd64.bundle`,
		Args: initArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			if err := guardInit(cmd); err != nil {
				return err
			}
			if err := needRoot("init"); err != nil {
				return err
			}
			b.Unrestricted, b.NoPlugin = !restrict, !plugin
			b.LoadBalancer, err = balancerKind(balancer)
			if err != nil {
				return err
			}
			if b.Bundle, err = absolute(b.Bundle); err != nil {
				return err
			}
			if isSet(cmd, "dry-run") {
				return previewInit(cmd, o, b, timeout)
			}
			c, err := initialize.Prepare(reach.Local{}, b)
			if err != nil {
				return err
			}
			if !b.Address.IsValid() && b.File == "" && b.Endpoint == "" {
				warnOfAddresses(o, c.Nodes[0])
			}
			r := newRunner(cmd, o, c, c.Nodes[0].Name, timeout)
			r.yes = true
			p, err := operate(r, apply.Operation(apply.Options{Init: true}), nil)
			if err != nil {
				return errors.Join(err, local.DiscardAttempt(reach.Local{}))
			}
			if p.Changes.Empty() {
				o.Note("No changes: this machine is as it was begun. `slipway token create --print-join-command` prints how others join.")
			} else {
				o.Note("The control plane is up. To use it here: export KUBECONFIG=" + layout.AdminConf)
			}
			if alone || b.Single {
				return nil
			}
			return o.Text(func(w io.Writer) error { return inviteOnce(cmd.Context(), w, o.IsTerminal(), c, timeout) })
		},
	}
	flags := cmd.Flags()
	flags.StringVarP(&b.File, "file", "f", "", "cluster file that declares this machine; replaces the flags that describe the cluster")
	flags.StringVar(&b.Bundle, "bundle", "", "bundle file (default: found beside the program, in ., ./build or ~/.cache/slipway/bundles)")
	(*trustFlag)(&b.TrustedBundles).add(cmd)
	flags.StringVar(&b.Name, "name", "", `the cluster's name (default "kubernetes")`)
	flags.StringVar(&b.Kubernetes, "kubernetes", "", "Kubernetes version (default: the bundle's)")
	flags.StringVar(&b.Node, "node-name", "", "the node's name (default: the host's)")
	flags.Var(familyFlag{&b.Address, &b.SecondaryAddress}, "address", "this machine's address in the cluster, or two for dual-stack (default: the one in the endpoint's network, or that of the default route)")
	flags.StringVar(&b.Endpoint, "endpoint", "", "shared address of the API, such as 10.0.0.100:6443")
	flags.TextVar(&b.SharedAddress, "shared-address", netip.Addr{}, "the `address` that the control planes hold, if --endpoint is a DNS name")
	flags.StringVar(&balancer, "load-balancer", "", "vip, node-local or external (default: vip if there is an endpoint)")
	network := config.DefaultNetwork(4)
	flags.Var(familyFlag{&b.Pods, &b.SecondaryPods}, "pods", fmt.Sprintf("pod range, or two for dual-stack (default %s)", network.Pods))
	flags.Var(familyFlag{&b.Services, &b.SecondaryServices}, "services", fmt.Sprintf("service range, or two for dual-stack (default %s)", network.Services))
	flags.BoolVar(&plugin, "plugin", true, "run Slipway's pod network; with --plugin=false, install another one and run init again")
	flags.StringVar(&b.Proxy, "proxy", "", "kube-proxy's mode: nftables, iptables or ipvs (default nftables)")
	flags.StringSliceVar(&b.ExtraSANs, "extra-sans", nil, "additional name or address for the API server's certificate")
	flags.StringVar(&b.CACertificate, "ca-certificate", "", "PEM file with your company's intermediate CA and its issuers (default: a self-signed CA)")
	flags.StringVar(&b.CAKey, "ca-key", "", "file with the key of that intermediate, or env:NAME")
	cmd.MarkFlagsRequiredTogether("ca-certificate", "ca-key")
	flags.StringVar(&b.DataDirectory, "data-directory", "", "directory for this node's data of containerd, the kubelet and etcd (default /var/lib)")
	flags.BoolVar(&b.Single, "single", false, "also run workloads on this node: a cluster of one machine")
	flags.BoolVar(&restrict, "restrict", true, "close pods, ClusterIPs, etcd and the kubelets to machines outside the cluster")
	flags.BoolVar(&alone, "skip-join-commands", false, "do not create a token or print join commands")
	timeoutFlag(flags, &timeout)
	changeFlags(cmd)
	for _, described := range []string{"name", "kubernetes", "node-name", "address", "endpoint", "load-balancer", "pods", "services", "plugin", "proxy", "extra-sans", "data-directory", "single", "restrict",
		"shared-address", "ca-certificate", "ca-key"} {
		cmd.MarkFlagsMutuallyExclusive("file", described)
	}
	return cmd
}

// previewInit is init --dry-run.
func previewInit(cmd *cobra.Command, o *ui.Output, options initialize.Options, timeout time.Duration) (err error) {
	dir, err := scratch.New(os.TempDir(), "slipway-init-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	options.Scratch = dir.Path("state")
	c, err := initialize.Prepare(reach.Local{}, options)
	if err != nil {
		return err
	}
	return showPlan(newRunner(cmd, o, c, c.Nodes[0].Name, timeout), apply.Options{Init: true}, false, nil)
}

// warnOfAddresses tells of the addresses that were not taken, since nothing tells which network is the nodes'.
func warnOfAddresses(o *ui.Output, n config.Node) {
	var others []string
	for _, a := range declaration.OtherAddresses(reach.Local{}, n.Address) {
		others = append(others, a.String())
	}
	if len(others) > 0 {
		o.Warn("the node's address is %s, that of the default route. This machine also has %s: if the nodes reach each other there, interrupt this and name it with --address.", n.Address, strings.Join(others, ", "))
	}
}

// inviteOnce prints how other machines join the cluster that was begun on this one, unless that was done before: what it
// printed then is still good. Unless w is a terminal, it makes no certificate key, which would end up in a log.
func inviteOnce(ctx context.Context, w io.Writer, isTerminal bool, c *config.Cluster, timeout time.Duration) error {
	here := reach.Options{LocalNode: c.Nodes[0].Name, ReadOnly: true, Timeout: timeout}
	asked, err := reach.Open(c, event.Discard, here)
	if err != nil {
		return err
	}
	defer asked.Close()
	if opened, err := token.IsOpen(ctx, asked); err != nil || opened {
		return err
	}
	via, err := reach.Open(c, event.Discard, here)
	if err != nil {
		return err
	}
	defer via.Close()
	several := token.TakesControlPlanes(c)
	wanted := token.Options{Description: "printed by slipway init", Lifetime: token.DefaultLifetime, ControlPlane: several && isTerminal} // not a message
	p, err := token.Create(wanted).Run(ctx, via, operation.Consent{})
	if err != nil {
		return fmt.Errorf("the control plane is up, but no token could be made: %w; `slipway token create --print-join-command` tries it again", err)
	}
	t := p.Value
	_, err = fmt.Fprintf(w, "\nAnother worker joins, within a day, with this, run as root beside the bundle:\n\n%s\n", t.ForWorker().Command())
	switch {
	case err != nil || !several:
	case wanted.ControlPlane:
		_, err = fmt.Fprintf(w, "\nAnother control plane, within two hours; the key in it is the cluster's authority, so keep it as secret as that:\n\n%s\n", t.Command())
	default:
		_, err = fmt.Fprint(w, "\nThe command for another control plane has a key to the cluster's authority. This prints it:\n\n"+ // not a message
			"slipway token create --print-join-command --control-plane\n")
	}
	return err
}

func balancerKind(name string) (config.LBKind, error) {
	switch name {
	case "":
		return "", nil
	case "vip", "external":
		return config.LBKind(name), nil
	case "node-local", "node_local":
		return config.NodeLocal, nil
	}
	return "", exit.New(exit.Input, "--load-balancer is "+name+": expected vip, node-local or external", "")
}

// needRoot refuses to begin what only root can finish.
func needRoot(verb string) error {
	if os.Geteuid() == 0 {
		return nil
	}
	return exit.New(exit.Machine, "slipway "+verb+" changes this machine and needs root: run it with sudo", "")
}

func absolute(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	return filepath.Abs(path)
}

// errFolderInit is init typed as in Terraform, where it prepares a folder. Here it would turn the operator's own machine into a control plane.
var errFolderInit = exit.Wrap(usageError(errors.New("`slipway init` creates a cluster on this very machine, and not the one that cluster.hcl describes"),
	"`slipway apply` creates that one, over SSH, and needs no init. To create a cluster on this machine, run init in another folder, or name the file that declares this machine: `slipway init -f FILE`")).WithCode(exit.Input)

// initArguments refuses a cluster file as an argument.
func initArguments(cmd *cobra.Command, args []string) error {
	if len(args) > 0 && filepath.Ext(args[0]) == ".hcl" {
		return errFolderInit
	}
	return asUsed(cmd, args)
}

// guardInit refuses an init without any flag beside a cluster file, unless it goes on with one that was begun.
func guardInit(cmd *cobra.Command) error {
	flags := false
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) { flags = flags || given(f) && f.Name != "yes" })
	if flags {
		return nil
	}
	if _, err := os.Stat("cluster.hcl"); err != nil {
		return nil //nolint:nilerr // there is none to be mistaken for
	}
	if _, _, err := declaration.LoadLocal(reach.Local{}); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errFolderInit
}
