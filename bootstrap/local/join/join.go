package join

import (
	"context"
	"net/netip"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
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
		p.Warnings = append(p.Warnings, `network.plugin is "none": the node is Ready only once your pod network runs on it`)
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
