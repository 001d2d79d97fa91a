// Package join makes clusters by hand. It has the commands that run on a machine itself, init, join and reset, and the tokens for joining.
package join

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// Options says which cluster this machine joins, and as which node.
type Options struct {
	Endpoint string   // host and port of the API
	Token    string   // a bootstrap token
	CAHashes []string // hashes of the cluster's authority, as "sha256:…"
	Bundle   string   // path of the bundle; "" to look beside the program
	Node     string   // name; "" for the host's
	Address  netip.Addr
	Labels   map[string]string
	Taints   []config.Taint

	TrustedBundles []string // digests of bundles and fingerprints of keys

	ControlPlane   bool
	CertificateKey string // decrypts the certificates that the cluster offers to control planes
	// AllowReuse may hold the name and the address of this control plane, although a worker's certificate for them may be valid.
	AllowReuse []string
}

// Join makes this machine a worker or a control plane of a cluster that is open for joining. The token proves the machine to the cluster, and the
// hash proves the cluster to the machine; neither is saved. The kubelet then gets its own certificates and renews them. Join can be interrupted at any
// moment: joining again finishes, also with another token. What the user can fix has the exit code [exit.Input] or [exit.Machine], and
// comes before anything has changed.
func Join(ctx context.Context, j Options, sink event.Sink, timeout time.Duration) error {
	probe, err := fleet.New(new(config.Cluster), sink, fleet.Options{Timeout: timeout}) // until the cluster is known
	if err != nil {
		return err
	}
	defer probe.Close()
	var found *kube.Discovery
	err = probe.Stage("discover", func(sink event.Sink) (err error) {
		found, err = discover(ctx, j, probe.WaitTimeout(), sink)
		return err
	})
	if err != nil {
		return err
	}
	if err := guardClock(found.Skew); err != nil {
		return err
	}
	client, err := kubernetes.NewForConfig(&rest.Config{
		Host: "https://" + j.Endpoint, BearerToken: j.Token, Timeout: 30 * time.Second,
		TLSClientConfig: rest.TLSClientConfig{CAData: found.CA},
	})
	if err != nil {
		return err
	}
	certs, err := publicCerts(ctx, client, found.CA)
	if err != nil {
		return err
	}
	n, err := j.self()
	if err == nil && j.ControlPlane {
		err = probe.Stage("certificates", func(event.Sink) (err error) {
			certs, err = takeCertificates(ctx, client, certs, j.CertificateKey, time.Now().Add(found.Skew))
			return err
		})
	}
	if err != nil {
		return err
	}
	before, err := readDeclaration(ctx, client, j.Bundle, n.Name)
	if err != nil {
		return err
	}
	var c *config.Cluster
	if j.ControlPlane {
		c, err = withControlPlane(before, n)
	} else if c, err = withWorker(before, n); err == nil {
		n = c.Nodes[len(c.Nodes)-1] // with its defaults
	}
	if err != nil {
		return err
	}
	c.TrustedBundles = j.TrustedBundles
	f, m, err := fleet.NewLocal(c, certs, n, sink, probe.Options)
	if err != nil {
		return err
	}
	defer f.Close()
	if j.ControlPlane {
		m.Skew = -found.Skew
		err = joinControlPlane(ctx, f, m, client, j, j.reuseGuard(before, n))
	} else {
		err = joinWorker(ctx, f, m, client, found)
	}
	if err == nil && !f.Cluster.Network.HasFlannel() {
		fleet.Warn(sink, `network.plugin is "none": the node is Ready only once your pod network runs on it`)
	}
	return err
}

// joinWorker makes the machine a worker. Every check comes before the first change.
func joinWorker(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, client kubernetes.Interface, found *kube.Discovery) error {
	if err := f.OpenBundle(); err != nil {
		return err
	}
	if err := inspect(ctx, f, m, client); err != nil {
		return err
	}
	err := f.Stage("certificate", func(sink event.Sink) error {
		if err := claim(ctx, m, sink); err != nil {
			return err
		}
		if err := declaration.SaveHere(f); err != nil { // reset needs it, however far this gets
			return err
		}
		return ensureClientCertificate(ctx, f, client, m.Node.Name)
	})
	if err != nil {
		return err
	}
	if err := install.Send(ctx, f, f.Machines); err != nil {
		return err
	}
	if err := install.Converge(ctx, f, f.Machines); err != nil {
		return err
	}
	return f.Stage("ready", func(sink event.Sink) error {
		ready, cancel := f.WithTimeout(ctx)
		defer cancel()
		err := wait.Wait(ready, sink, install.Joined(f, m.Node.Name, func(ctx context.Context) error {
			return nodeReady(ctx, found, m.Node.Name)
		}))
		if err != nil {
			return err
		}
		return renewClientCertificate(ctx, f, m)
	})
}

// inspect inspects and checks the machine, and works out what will change on it.
func inspect(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, client kubernetes.Interface) error {
	err := f.EachStage("facts", f.Machines, func(m *fleet.Machine, _ event.Sink) error { return m.Look(ctx) })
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
	in, err := desired.Read(f, nil)
	if err != nil {
		return err
	}
	in.Joined = m.Node.Role == config.Worker
	return desired.Compare(ctx, in, m)
}

// claim records the cluster on the machine before anything else is written there, so that reset knows how the machine was.
func claim(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	if m.Facts.Cluster != "" {
		return nil
	}
	return m.Agent.Converge(ctx, node.State{Version: m.State.Version, Cluster: m.State.Cluster, ClusterName: m.State.ClusterName, Node: m.State.Node}, sink)
}

// nodeReady asks with the node's own certificate, which may read its own Node.
func nodeReady(ctx context.Context, found *kube.Discovery, name string) error {
	pair, err := os.ReadFile(components.KubeletClientCurrent)
	if errors.Is(err, fs.ErrNotExist) {
		return errors.New("its kubelet has no certificate")
	}
	if err != nil {
		return err
	}
	client, err := kube.Connect(kube.Access{Server: found.Server, CA: found.CA, Cert: pair, Key: pair})
	if err != nil {
		return err
	}
	n, err := client.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if why := kube.NotReadyReason(n); why != "" {
		return errors.New(why)
	}
	return nil
}

// readDeclaration reads the declaration from the API for the named node. It refuses a join during an upgrade.
func readDeclaration(ctx context.Context, client kubernetes.Interface, bundle, name string) (*config.Cluster, error) {
	c, err := declaration.Read(ctx, client, bundle)
	if err != nil {
		return nil, err
	}
	return c, declaration.GuardJoin(ctx, client, c, name)
}
