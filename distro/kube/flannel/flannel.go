// Package flannel gives a node its pod network: it claims the node's pod range, connects it with the
// other nodes' ranges over VXLAN or by plain routes, masquerades what leaves the cluster, and writes
// the CNI configuration that lets pods start. Each IP family has its own lease, tunnel and rules.
//
// Upstream's packages keep the iptables rules. The nftables rules are upstream's,
// written faster. The tunnels and routes are ours, because upstream believes every Node. The main is
// ours too: upstream's needs a cloud backend and a CNI plugin that no module proxy serves.
package flannel

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"k8s.io/klog/v2"
)

// options are the flags, checked for presence; what they name is checked where it is used.
type options struct {
	netConf    string // flannel's net-conf.json
	nodeName   string
	nodeIP     netip.Addr // the primary address by which other nodes reach this one
	mtu        int        // of pods; 0: detected
	cniConfDir string
	subnetFile string
	kubeconfig string // empty: the pod's service account
	healthz    string // address to listen on; empty: none
	policies   bool   // NetworkPolicies are enforced
}

// Main is the program; it returns its exit status.
func Main() int {
	flags := flag.NewFlagSet("flannel", flag.ContinueOnError)
	klog.InitFlags(flags)
	o, err := parse(flags, os.Args[1:])
	switch {
	case errors.Is(err, errVersion):
		fmt.Println("flannel", version())
		return 0
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil:
		fmt.Fprintln(os.Stderr, "flannel:", err)
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "flannel:", err)
		return 1
	}
	return 0
}

// version is that of the module that this program was built from.
func version() string {
	info, _ := debug.ReadBuildInfo()
	for _, m := range info.Deps {
		if m.Path == "github.com/flannel-io/flannel" {
			return m.Version
		}
	}
	return "unknown"
}

var errVersion = errors.New("version asked for")

// parse reads args. flag.ErrHelp and errVersion mean that there is nothing to run.
func parse(flags *flag.FlagSet, args []string) (options, error) {
	var o options
	flags.StringVar(&o.netConf, "net-conf", "/etc/kube-flannel/net-conf.json", "`FILE` with the network's configuration, in flannel's format")
	flags.StringVar(&o.nodeName, "node-name", os.Getenv("NODE_NAME"), "`NAME` of this machine's Node object; the environment's NODE_NAME unless given")
	flags.TextVar(&o.nodeIP, "node-ip", netip.Addr{}, "`ADDRESS` of this machine by which the other nodes reach it; that of a second IP family comes from the Node")
	flags.IntVar(&o.mtu, "mtu", 0, "MTU of pods in `BYTES`; detected from the paths to the other nodes unless given")
	flags.StringVar(&o.cniConfDir, "cni-conf-dir", "/etc/cni/net.d", "`DIR` in which the container runtime looks for CNI configuration")
	flags.StringVar(&o.subnetFile, "subnet-file", "/run/flannel/subnet.env", "`FILE` for this node's range, as flannel writes it")
	flags.StringVar(&o.kubeconfig, "kubeconfig", "", "`FILE` to reach the API server with; the pod's service account unless given")
	flags.StringVar(&o.healthz, "healthz", "127.0.0.1:10246", "`ADDRESS:PORT` to serve /healthz and /readyz on; empty for none")
	flags.BoolVar(&o.policies, "network-policies", false, "enforce NetworkPolicies; without this, the rules of an earlier run are removed")
	showVersion := flags.Bool("version", false, "print the version and exit")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	switch {
	case *showVersion:
		return o, errVersion
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q: all is said by flags", flags.Arg(0))
	case o.nodeName == "":
		return o, errors.New("whose network? give --node-name or set NODE_NAME")
	case !o.nodeIP.IsValid():
		return o, errors.New("which interface? give --node-ip, this machine's address among the nodes")
	}
	return o, nil
}
