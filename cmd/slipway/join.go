package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/bootstrap/join"
	"github.com/slipway/slipway/bootstrap/reset"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/secret"
	"github.com/slipway/slipway/internal/config"
)

func newJoin() *cobra.Command {
	var j join.Options
	var tokenFile, keyFile string
	var taints []string
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "join ENDPOINT",
		Short: "Join this machine to a cluster as a worker or control plane, without SSH",
		Long: `Join makes this machine a worker of the cluster whose API answers at ENDPOINT. Run it as root on the
machine itself. To get the complete command, run slipway token create --print-join-command on a
control plane.

With --control-plane the machine becomes a control plane. The cluster must have an endpoint or
node-local load balancers. The certificate key is printed by slipway token create
--print-join-command --control-plane, and is valid for two hours. If several machines join at once,
they wait for one another. All nodes with a load balancer must run the same slipway version.

The cluster trusts this machine by the token, and this machine trusts the cluster by the hash.
Neither is stored. Every user of the machine can see arguments in the process list, so the printed
command passes the token and the key on standard input. If both come from there, the token is first.

You can interrupt it at any moment; run it again to finish. To remove everything again, run slipway
reset.`,
		Example: `  slipway join 10.0.0.100:6443 --token-file token --ca-hash sha256:1234… --bundle slipway-VERSION-amd64.bundle
  slipway join 10.0.0.100:6443 --token-file - --ca-hash sha256:1234… < token
  slipway join 10.0.0.100:6443 --token-file token --ca-hash sha256:1234… --control-plane --certificate-key-file key`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			if err := needRoot("join"); err != nil {
				return err
			}
			if j.Endpoint, err = whole(args[0]); err != nil {
				return exit.Wrap(err).WithCode(exit.Input)
			}
			if err := readSecrets(&j, tokenFile, keyFile, cmd.InOrStdin()); err != nil {
				return exit.Wrap(err).WithCode(exit.Input)
			}
			if j.Taints, err = parseTaints(taints); err != nil {
				return exit.Wrap(err).WithCode(exit.Input)
			}
			if j.Taints == nil && cmd.Flags().Changed("taints") { // --taints ""
				j.Taints = []config.Taint{}
			}
			if j.Bundle, err = absolute(j.Bundle); err != nil {
				return err
			}
			klog.SetLogger(klog.Logger{}) // client-go's certificate store writes to stderr otherwise
			r := newRunner(cmd, o, new(config.Cluster), "", timeout)
			r.title = "join " + j.Endpoint
			if _, err := operate(r, join.Join(j), nil); err != nil {
				return err
			}
			if j.ControlPlane {
				o.Note("This machine is a control plane of the cluster. To use it here: export KUBECONFIG=" + layout.AdminConf)
				return nil
			}
			o.Note("This machine is a node of the cluster.")
			return nil
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&j.Token, "token", "", "the token; other users can see it in the process list")
	flags.StringVar(&tokenFile, "token-file", "", "file, pipe or env:NAME with the token; - for standard input")
	flags.BoolVar(&j.ControlPlane, "control-plane", false, "join as a control plane")
	flags.StringVar(&j.CertificateKey, "certificate-key", "", "the certificate key; other users can see it in the process list")
	flags.StringVar(&keyFile, "certificate-key-file", "", "file, pipe or env:NAME with the certificate key; - for standard input")
	flags.StringSliceVar(&j.CAHashes, "ca-hash", nil, "hash of the cluster's certificate authority, sha256:…")
	flags.StringVar(&j.Bundle, "bundle", "", "bundle file (default: found beside the program, in ., ./build or ~/.cache/slipway/bundles)")
	(*trustFlag)(&j.TrustedBundles).add(cmd)
	flags.StringVar(&j.Node, "node-name", "", "the node's name (default: the host's)")
	flags.Var(familyFlag{&j.Address, &j.SecondaryAddress}, "address", "this machine's address in the cluster, or two for dual-stack (default: the one that leads to ENDPOINT)")
	flags.StringToStringVar(&j.Labels, "labels", nil, "labels of the node: key=value,… (default: those of its earlier join)")
	flags.StringSliceVar(&taints, "taints", nil, "taints of the node: key=value:Effect,… (default: those of its earlier join, or for a control plane the usual one)")
	flags.StringVar(&j.DataDirectory, "data-directory", "", "directory for this node's data of containerd, the kubelet and etcd (default: the cluster's)")
	reuse.collects(cmd, &j.AllowReuse)
	timeoutFlag(flags, &timeout)
	changeFlags(cmd)
	cmd.MarkFlagsMutuallyExclusive("token", "token-file")
	cmd.MarkFlagsOneRequired("token", "token-file")
	cmd.MarkFlagsMutuallyExclusive("certificate-key", "certificate-key-file")
	_ = cmd.MarkFlagRequired("ca-hash") // fails only for a flag that does not exist
	return cmd
}

// readSecrets reads the token and the certificate key where they are to be read, and refuses what does not go together.
func readSecrets(j *join.Options, tokenFile, keyFile string, stdin io.Reader) (err error) {
	keyed := j.CertificateKey != "" || keyFile != ""
	switch {
	case j.ControlPlane && !keyed:
		return errors.New("--control-plane needs --certificate-key or --certificate-key-file: on a control plane, `slipway token create --print-join-command --control-plane` prints the whole command")
	case keyed && !j.ControlPlane:
		return errors.New("a certificate key is for control planes: add --control-plane, or leave it out")
	case tokenFile == "-" && keyFile == "-":
		text, err := readToken("-", stdin)
		if err != nil {
			return err
		}
		secrets := strings.Fields(text)
		if len(secrets) != 2 {
			return errors.New("standard input must have two lines, the token and then the certificate key: " +
				"paste all lines that `slipway token create --print-join-command --control-plane` prints")
		}
		j.Token, j.CertificateKey = secrets[0], secrets[1]
		return nil
	}
	if tokenFile != "" {
		if j.Token, err = readToken(tokenFile, stdin); err != nil {
			return err
		}
	}
	if keyFile != "" {
		j.CertificateKey, err = readToken(keyFile, stdin)
	}
	return err
}

// parseTaints is nil where none is given, which leaves the node those that are usual for its role.
func parseTaints(texts []string) (taints []config.Taint, err error) {
	for _, text := range texts {
		t, err := config.ParseTaint(text)
		if err != nil {
			return nil, fmt.Errorf("--taints: %w", err)
		}
		taints = append(taints, t)
	}
	return taints, nil
}

// whole is an endpoint with its port.
func whole(text string) (string, error) {
	address, name, err := config.ParseEndpoint(text)
	if err != nil || name == "" {
		return address.String(), err
	}
	return net.JoinHostPort(name, strconv.Itoa(int(address.Port()))), nil
}

// readToken reads a token from stdin, or as [secret.Read] does.
func readToken(path string, stdin io.Reader) (string, error) {
	if path == "-" {
		text, err := io.ReadAll(io.LimitReader(stdin, 1024))
		return strings.TrimSpace(string(text)), err
	}
	text, err := secret.Read(path)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return strings.TrimSpace(string(text)), nil
}

func newReset() *cobra.Command {
	var how reset.Options
	cmd := &cobra.Command{
		Use:   "reset",
		Short: "Remove this machine from its cluster and leave it as it was",
		Long: `Reset removes this machine from its cluster. Run it as root on the machine itself. Its etcd member
and its Node are deleted, and everything that Slipway installed is removed. If a worker may not
delete its own Node, reset prints the command for that. Pods on this machine stop, so drain the node
first: kubectl drain NAME --ignore-daemonsets.

etcd's data cannot be recreated, so reset moves it aside, and prints where; --purge deletes it. If
the cluster does not answer, nothing changes, unless you give --accept stale-node. If etcd would
lose its quorum without this machine, reset always refuses. Kernel modules stay loaded until the
next boot.

Resetting the last control plane destroys the cluster.`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			if err := needRoot("reset"); err != nil {
				return err
			}
			r := newRunner(cmd, o, new(config.Cluster), "", 0)
			if _, err := operate(r, reset.Operation(how), nil); err != nil {
				return err
			}
			o.Note("This machine is as it was found.")
			return nil
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&how.Purge, "purge", false, "delete etcd's data, its snapshots, and the default backups")
	changeFlags(cmd)
	staleNode.sets(cmd, &how.Force)
	breakLock.sets(cmd, &how.BreakLock)
	return cmd
}
