// Package join builds a cluster by hand: its commands run on the machine that they change, without SSH. It implements
// slipway init ([PrepareInit]), join ([Join]), reset ([Reset]), token ([CreateToken]) and export ([Export]). Most file
// names start with the command that they serve.
package join

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// Options are the settings of slipway join: which cluster this machine joins, and as which node.
type Options struct {
	Endpoint         string     // host and port of the API
	Token            string     // a bootstrap token
	CAHashes         []string   // hashes of the cluster's CA, as "sha256:…"
	Bundle           string     // path of the bundle; "" to look beside the program
	Node             string     // node name; "" for the host name
	Address          netip.Addr // node address; the zero value detects it
	SecondaryAddress netip.Addr // for dual-stack; the zero value detects it
	Labels           map[string]string
	Taints           []config.Taint

	DataDirectory string // of this node; "" for the cluster's

	TrustedBundles []string // digests of bundles and fingerprints of keys

	ControlPlane   bool
	CertificateKey string // decrypts the certificates that the cluster offers to control planes
	// AllowReuse lists names and addresses that this control plane may take although a worker may still have a valid
	// certificate for them.
	AllowReuse []string
}

// Join returns the operation that makes this machine a worker or a control plane of a cluster that is open for joining. The token authenticates
// the machine and the CA hash authenticates the cluster; Join saves neither. Its fleet must be of no cluster yet.
//
// If Join is interrupted, running it again finishes the work, also with another token. Errors that the user can fix
// have the exit code [exit.Input] or [exit.Machine], and occur before anything has changed.
func Join(o Options) operation.Operation[*operation.Plan] {
	return operation.New(operation.Join, o.plan)
}

func (o Options) plan(ctx context.Context, f *fleet.Fleet, p *operation.Plan) error {
	var found *kube.Discovery
	err := f.RunStage("discover", func(sink event.Sink) (err error) {
		found, err = discover(ctx, f, o, sink)
		return err
	})
	if err != nil {
		return err
	}
	if err := guardClock(found.Skew); err != nil {
		return err
	}
	withToken, err := f.ConnectAPI(kube.Access{Server: "https://" + o.Endpoint, CA: found.CA, Token: o.Token})
	if err != nil {
		return err
	}
	client := withToken.Typed
	certs, err := publicCerts(ctx, client, found.CA)
	if err != nil {
		return err
	}
	n, err := o.localNode(f.Local)
	if err == nil && o.ControlPlane {
		err = f.RunStage("certificates", func(event.Sink) (err error) {
			certs, err = downloadCertificates(ctx, client, certs, o.CertificateKey, time.Now().Add(found.Skew))
			if err != nil {
				return err
			}
			cm, err := declaration.GetConfigMap(ctx, client)
			if err != nil {
				return err
			}
			return declaration.FollowExtension(cm, certs) // they may have been offered before it
		})
	}
	if err != nil {
		return err
	}
	before, err := readDeclaration(ctx, client, o.Bundle, n.Name)
	if err != nil {
		return err
	}
	if n, err = declaration.FitIPFamilies(n, before.Network); err != nil {
		return err
	}
	var c *config.Cluster
	if o.ControlPlane {
		c, err = withControlPlane(before, n)
	} else if c, err = withWorker(before, n); err == nil {
		n = c.Nodes[len(c.Nodes)-1] // with its defaults
	}
	if err != nil {
		return err
	}
	f.Cluster, f.Certs, f.TrustedBundles = c, certs, o.TrustedBundles
	m := f.DeclareLocal(n)
	if !c.Network.HasFlannel() {
		p.Warnings = append(p.Warnings, `network.plugin is false: the node is Ready only once your pod network runs on it`)
	}
	if o.ControlPlane {
		m.Skew = -found.Skew
		return o.planControlPlane(ctx, f, m, client, o.reuseGuard(before, n), p)
	}
	p.Steps, err = workerSteps(ctx, f, m, client, found.Server)
	return err
}

// readDeclaration reads the declaration from the API for the named node. It refuses a join during an upgrade.
func readDeclaration(ctx context.Context, client kubernetes.Interface, bundle, name string) (*config.Cluster, error) {
	c, err := declaration.Read(ctx, client, bundle)
	if err != nil {
		return nil, err
	}
	return c, declaration.GuardJoin(ctx, client, c, name)
}

// discoverTimeout is how long join retries an endpoint that does not answer. The endpoint is briefly down while load
// balancers restart, for example after an interrupted join.
const discoverTimeout = 20 * time.Second

// discover asks the endpoint for the cluster's certificate authority. It tries again while the endpoint is
// unreachable, but not after a refusal.
func discover(ctx context.Context, f *fleet.Fleet, o Options, sink event.Sink) (found *kube.Discovery, err error) {
	within, cancel := context.WithTimeout(ctx, min(discoverTimeout, f.WaitTimeout()))
	defer cancel()
	waited := wait.Wait(within, sink, wait.Condition{Name: "the endpoint answers", Test: func(context.Context) error {
		found, err = kube.Discover(ctx, f.ConnectAPI, o.Endpoint, o.Token, o.CAHashes)
		if errors.Is(err, kube.ErrNoAnswer) {
			return err
		}
		return nil
	}})
	if err != nil {
		return nil, err // it says more than the timeout
	}
	return found, waited
}

// publicCerts returns what every machine may know of the cluster's PKI: the CA certificate and the cluster ID.
func publicCerts(ctx context.Context, client kubernetes.Interface, ca []byte) (*pki.Set, error) {
	certs, err := pki.FromCACertificate(ca)
	if err != nil {
		return nil, err
	}
	cm, err := declaration.GetConfigMap(ctx, client)
	if err != nil {
		return nil, err
	}
	if err := certs.SetClusterID(cm.Data[components.ClusterIDKey]); err != nil {
		return nil, fmt.Errorf("read the cluster's declaration: %w", err)
	}
	return certs, nil
}

// localNode returns the node that this machine becomes. It refuses labels that a kubelet may not set.
func (o Options) localNode(l fleet.Local) (n config.Node, err error) {
	n = config.Node{Name: o.Node, Role: config.Worker, Address: o.Address, SecondaryAddress: o.SecondaryAddress, Labels: o.Labels, Taints: o.Taints}
	if n.DataDirectory, err = cleanDataDirectory(o.DataDirectory); err != nil {
		return n, err
	}
	if o.ControlPlane {
		n.Role = config.ControlPlane
		if n.Taints == nil {
			n.Taints = []config.Taint{declaration.ControlPlaneTaint}
		}
	}
	if n, err = declaration.CompleteLocalNode(l, n, o.Endpoint); err != nil {
		return n, err
	}
	for key := range n.Labels {
		if !components.KubeletMaySetLabel(key) {
			return n, fleet.FlagErrorf("labels",
				"a node may not give itself the label %s; once it has joined, on a control plane: `kubectl label node %s %s=%s`",
				key, n.Name, key, n.Labels[key])
		}
	}
	return n, err
}

// guardName refuses a node name that another machine has, because two kubelets would share one Node. It also refuses a
// new name for a machine that is in the cluster already.
func guardName(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, client kubernetes.Interface) error {
	switch {
	case m.Facts.Cluster == f.Certs.ClusterID() && m.Facts.Node == m.Node.Name:
		return nil // another attempt of this machine
	case m.Facts.Cluster == f.Certs.ClusterID():
		return fleet.UnfitError(m.Node.Name, "this machine is in the cluster already, as node "+m.Facts.Node,
			"join with --node-name "+m.Facts.Node+" to finish or repair it, or take it out first: `slipway reset`")
	case m.Facts.Cluster != "":
		return nil // preflight says what is wrong
	}
	_, err := client.CoreV1().Nodes().Get(ctx, m.Node.Name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil
	case err != nil:
		return fmt.Errorf("ask whether a node %s exists: %w", m.Node.Name, err)
	}
	return nameTaken(m.Node.Name)
}

// guardNotRevoked refuses the name of a worker that was removed or revoked, because its kubelet could not register. m
// must have the kubelet's certificate. Other failures are left to the wait for the Node.
func guardNotRevoked(ctx context.Context, m *fleet.Machine) error {
	client, err := m.KubeletClient()
	if err != nil {
		return err
	}
	_, err = client.Typed.CoreV1().Nodes().Get(ctx, m.Node.Name, metav1.GetOptions{})
	if !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), access.Reason) {
		return nil
	}
	return fleet.UnfitError(m.Node.Name, "the cluster denies this name, because a node that had it was removed or revoked",
		"run `slipway reset`, and join by another --node-name. Or, if nobody has kept that node's key, have an "+
			"administrator run `slipway certs revoke --undo node/"+m.Node.Name+"`, and join again")
}

func addressTaken(n, other config.Node) error {
	return fleet.UnfitError(n.Name, fmt.Sprintf("its address %s is that of node %s", n.Address, other.Name),
		"if this is that machine, it is in the cluster already; if not, join with its own address among the nodes, by --address")
}

func nameTaken(name string) error {
	return fleet.UnfitError(name, "the cluster has a node of this name already",
		"join by another --node-name; or, if that machine is gone for good, `kubectl delete node "+name+"`")
}

// inspect gathers the facts of m, runs the preflight checks, and computes m.State and m.Changes.
func inspect(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, client kubernetes.Interface) error {
	err := f.RunParallelStage("facts", f.Machines, func(m *fleet.Machine, _ event.Sink) error { return m.GatherFacts(ctx) })
	if err != nil {
		return err
	}
	if err := guardName(ctx, f, m, client); err != nil {
		return err
	}
	warnings, err := fleet.Preflight(f, f.Machines)
	if err != nil {
		return err
	}
	for _, text := range warnings {
		fleet.Warn(f.Sink, text)
	}
	in, err := desired.Read(ctx, f, nil)
	if err != nil {
		return err
	}
	in.Joined = m.Node.Role == config.Worker
	return desired.Compare(ctx, in, m)
}

// claim records the cluster in the machine's inventory before anything else is written, so that reset can restore the
// machine's original state. It does nothing if the machine belongs to a cluster already.
func claim(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	if m.Facts.Cluster != "" {
		return nil
	}
	return m.Agent.Converge(ctx, node.State{Version: m.State.Version, Cluster: m.State.Cluster,
		ClusterName: m.State.ClusterName, Node: m.State.Node}, sink)
}

// guardClock refuses a clock that differs from the cluster's by more than [preflight.MaxSkew], because certificates
// would seem invalid. A positive skew means that this machine is behind.
func guardClock(skew time.Duration) error {
	if skew.Abs() <= preflight.MaxSkew {
		return nil
	}
	name, err := declaration.HostName()
	if err != nil {
		return err
	}
	direction := "behind"
	if skew < 0 {
		direction = "ahead of"
	}
	return fleet.UnfitError(name, fmt.Sprintf("its clock is %s %s the cluster's: certificates would not be valid yet, or no longer", skew.Abs().Round(time.Second), direction),
		"set up time synchronisation (`apt-get install chrony`), here or on the control planes, and join again")
}
