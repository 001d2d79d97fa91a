package join

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// ResetOptions says how Reset removes this machine.
type ResetOptions struct {
	Purge bool // delete etcd's data instead of moving it aside
	Force bool // reset the machine even if the cluster cannot be reached
}

// Reset removes this machine from its cluster: its etcd member, its Node, and everything that was installed on it. Run again, it finishes what was
// interrupted.
func Reset(ctx context.Context, sink event.Sink, how ResetOptions) error {
	f, err := fleet.New(new(config.Cluster), sink, fleet.Options{})
	if err != nil {
		return err
	}
	defer f.Close()
	m := f.DeclareLocal(config.Node{})
	if m.Facts, err = m.Agent.GatherFacts(ctx, node.FactsRequest{}); err != nil {
		return err
	}
	if o := m.Facts.Operation; o != nil {
		if here := strings.Contains(o.Operator, ":"+declaration.StateDir+" "); !here && !how.Force { // begun here, it is this operator's own
			return lock.HalfWayBy(*o)
		}
		m.Agent.Operation = func() node.Operation { return *o }
	}
	m.Node.Name, f.LocalNode, m.FormerClusterID = m.Facts.Node, m.Facts.Node, m.Facts.Cluster // on the machine itself, any owner is meant
	if err := identify(ctx, f, m); err != nil {
		return err
	}
	var peers []*kube.Client
	err = f.Stage("leave", func(sink event.Sink) (err error) {
		peers, err = leaveCluster(ctx, f, m, sink)
		return err
	})
	if err != nil && !how.Force {
		return exit.Errorf(exit.Machine, "the cluster could not be told: %w", err).WithRemedy(
			"nothing was changed on this machine; try again when the cluster answers, or add --force to take the machine " +
				"apart all the same: then its etcd member and its Node stay in the cluster until somebody removes them")
	}
	if err != nil {
		f.Sink.Emit(event.Event{Kind: event.Warning, Message: "the cluster still counts this machine as its own: " + err.Error()})
	}
	err = f.EachStage("reset", f.Machines, func(m *fleet.Machine, sink event.Sink) error {
		return m.Clean(ctx, how.Purge, sink)
	})
	if err == nil && len(peers) > 0 {
		removeFromBalancers(ctx, f, m, peers)
	}
	return err
}

// identify reads from the machine's own files which cluster it is in, and in which role.
func identify(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	own, err := declaration.OwnCluster()
	switch {
	case errors.Is(err, fs.ErrNotExist):
		own = &config.Cluster{}
	case err != nil:
		return err
	}
	f.Cluster = own
	if own.LoadBalancer.Kind == "" {
		if err := findSharedAddress(ctx, f, m); err != nil {
			return err
		}
	}
	for _, n := range own.Nodes {
		if n.Name == m.Node.Name {
			m.Node = n
		}
	}
	// After an interrupted join, the machine has the certificates, but nothing runs yet.
	if dir, err := statedir.OpenReadOnly(declaration.StateDir); err == nil {
		if certs, err := dir.Load(); err == nil && m.Facts.Cluster == certs.ClusterID() {
			f.Certs, m.Node.Role = certs, config.ControlPlane
			return nil
		}
	}
	files, err := fleet.Fetch(ctx, m, pki.RebuildPaths(config.ControlPlane))
	if err != nil {
		return err
	}
	if len(files[layout.PKI+"/ca.key"]) > 0 {
		m.Node.Role = config.ControlPlane
		f.Certs, err = pki.Rebuild(map[string]map[string][]byte{m.Node.Name: files})
	} else if ca := files[layout.PKI+"/ca.crt"]; len(ca) > 0 {
		m.Node.Role = config.Worker
		f.Certs, err = pki.FromCACertificate(ca)
	}
	if err != nil || f.Certs == nil {
		return err
	}
	return f.Certs.SetClusterID(m.Facts.Cluster)
}

// shared finds the endpoint's address in what slipway wrote for keepalived.
var shared = regexp.MustCompile(`(?m)^\s+(\S+)/\d+ dev \S+$`)

// findSharedAddress finds the shared address in the configuration of keepalived, if this machine has no cluster file. A keepalived that is
// killed leaves the address on the interface, and reset must remove it.
func findSharedAddress(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	files, err := fleet.Fetch(ctx, m, []string{components.KeepalivedFile})
	if err != nil {
		return err
	}
	found := shared.FindSubmatch(files[components.KeepalivedFile])
	if found == nil {
		return nil
	}
	address, err := netip.ParseAddr(string(found[1]))
	if err != nil {
		return fmt.Errorf("%s: %w", components.KeepalivedFile, err)
	}
	f.Cluster.LoadBalancer.Kind, f.Cluster.Endpoint = config.VIP, netip.AddrPortFrom(address, layout.APIServerPort)
	return nil
}

// leaveCluster removes this machine from its cluster, if it is in one. For a control plane it returns clients of the others.
func leaveCluster(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) ([]*kube.Client, error) {
	switch {
	case m.Facts.Cluster == "" || f.Certs == nil:
		return nil, nil
	case m.Node.Role == config.ControlPlane:
		return leaveControlPlane(ctx, f, m, sink)
	}
	return nil, tryWithin(ctx, sink, wait.Condition{Name: "the node is deleted", Node: m.Node.Name, Test: func(ctx context.Context) error {
		client, err := KubeletClient(f, m)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // it was interrupted before it had joined
		}
		if err != nil {
			return err
		}
		err = client.DeleteNode(ctx, m.Node.Name)
		if apierrors.IsForbidden(err) && strings.Contains(err.Error(), components.NodeDeletionPolicy) {
			fleet.Warn(sink, "the Node stays in the cluster, because only an administrator may delete one with taints or node-restriction labels: kubectl delete node "+m.Node.Name)
			return nil
		}
		return err
	}})
}

// KubeletClient connects to the API with the certificate of this machine's kubelet, which may delete its own Node.
func KubeletClient(f *fleet.Fleet, m *fleet.Machine) (*kube.Client, error) {
	pair, err := os.ReadFile(components.KubeletClientCurrent)
	if err != nil {
		return nil, err
	}
	in := components.Input{Cluster: f.Cluster, Certs: f.Certs}
	return kube.Connect(kube.Access{Server: in.ServerURL(m.Node), CA: f.Certs.CA(pki.KubernetesCA).Cert, Cert: pair, Key: pair})
}

// leaveTimeout is how long Reset tries to reach a cluster that may be gone.
const leaveTimeout = 20 * time.Second

func tryWithin(ctx context.Context, sink event.Sink, done wait.Condition) error {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	return wait.Wait(ctx, sink, done)
}
