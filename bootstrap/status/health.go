// Package status finds out how a cluster is, and what is wrong with it.
package status

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// Status looks at the cluster, and writes nothing but a Lease of its own. A machine that cannot be reached, or a part that does not
// answer, is a problem in what it returns, not an error.
func Status(ctx context.Context, f *fleet.Fleet) (*status.Status, error) {
	err := f.LoadCerts()
	if errors.Is(err, statedir.ErrEmpty) {
		err = fleet.ReachControlPlanes(ctx, f)
		f.Machines = nil
	}
	if errors.Is(err, statedir.ErrEmpty) || errors.As(err, new(*fleet.TakeOverError)) {
		s := newStatus(f)
		s.Problems = append(s.Problems, check.Problem{What: "there is no state directory for this cluster, and no control plane that answers has its keys", Remedy: "slipway apply -f " + f.Cluster.File})
		return s, nil
	} else if err != nil {
		return nil, err
	}
	return Begin(ctx, f).Status(ctx), nil
}

func newStatus(f *fleet.Fleet) *status.Status {
	return &status.Status{Cluster: f.Cluster.Name, Kubernetes: f.Cluster.Kubernetes, Time: time.Now(), Health: status.Absent, Endpoint: f.Cluster.Endpoint.String()}
}

// Reading is one examination of a cluster. Status and doctor share it, so that each machine is reached once and each
// list of the API is read once.
type Reading struct {
	fleet   *fleet.Fleet
	found   *status.Status       // so far: the machines that cannot be reached
	upgrade *declaration.Upgrade // an unfinished upgrade by hand; nil if there is none

	// Overview returns the cluster's nodes, pods and workloads. The first call reads them from the API, and later calls
	// return the same result. It needs the cluster's keys, and is safe for concurrent use.
	Overview func() (*kube.Overview, error)
}

// Begin connects to the machines of f and gathers their facts. A machine that does not answer becomes a problem of
// [Reading.Status]. ctx must last as long as the Reading is used.
func Begin(ctx context.Context, f *fleet.Fleet) *Reading {
	r := &Reading{fleet: f, found: newStatus(f)}
	if f.Certs != nil {
		r.upgrade = declaration.TryRefresh(ctx, f)
	}
	reachAll(ctx, f, r.found)
	fleet.PinAPI(ctx, f)
	r.Overview = sync.OnceValues(func() (*kube.Overview, error) {
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(f.Timeout, apiTimeout))
		defer cancel()
		client, err := f.AnyAPI(ctx)
		if err != nil {
			return nil, err
		}
		return client.ReadOverview(ctx)
	})
	return r
}

// Status runs all checks and returns the report. Call it once. It needs the cluster's keys. It does not change the
// fleet, so other goroutines may use the machines at the same time.
func (r *Reading) Status(ctx context.Context) *status.Status {
	f, s := r.fleet, r.found
	var parts, kept status.Status
	var all sync.WaitGroup
	all.Go(func() {
		defer exit.OnPanic()
		statusEtcd(ctx, f, &parts)
		o, _ := r.Overview() // statusNodes reports the error
		statusControlPlane(ctx, f, cmp.Or(o, new(kube.Overview)), &parts)
	})
	all.Go(func() {
		defer exit.OnPanic()
		statusBackups(ctx, f, &kept)
	})
	statusNodes(ctx, f, r.Overview, s)
	statusVolumes(f, s)
	all.Wait()
	s.Etcd, s.ControlPlane, s.Backups = parts.Etcd, parts.ControlPlane, kept.Backups
	s.Problems = slices.Concat(s.Problems, parts.Problems, kept.Problems)
	statusCertificates(f, s)
	err := errors.Join(
		statusRollout(ctx, f, s, r.upgrade), statusRestore(f, s), statusRecovery(f, s), statusOperation(ctx, f, s))
	if err != nil {
		s.Problems = append(s.Problems, check.Problem{
			What: "it is not known whether an operation is unfinished", Evidence: []string{err.Error()},
		})
	}
	s.Health, s.EndOfLife = health(s), endOfLife(kubeversion.Known(), s)
	return s
}

// reachAll connects to what answers; the rest become problems.
func reachAll(ctx context.Context, f *fleet.Fleet, s *status.Status) {
	for _, n := range f.Cluster.Nodes {
		f.Machines = append(f.Machines, f.NewMachine(n))
	}
	_ = fleet.Each(f.Machines, func(m *fleet.Machine) error { // failures are told as problems
		if m.Elsewhere() {
			return nil
		}
		if m.Unreached = m.Reach(ctx); m.Unreached == nil {
			m.Agent.Patience = cmp.Or(f.Timeout, 30*time.Second)
			volumes := f.Cluster.VolumesOn(m.Node)
			m.Unreached = m.Ask(ctx, node.Ask{
				Programs: []string{keepalived}, Disks: []string{volumes}, Volumes: volumes, Servers: bgpServers(f.Cluster),
				Certificates: pki.CertificatePaths(m.Node.Role),
			})
		}
		return nil
	})
	for _, m := range f.Machines {
		if m.Unreached != nil {
			remedy := "look at the machine: is it on, is sshd up?"
			if fleet.IsForeign(m.Unreached) {
				remedy = "check the node's address in the cluster file"
			}
			s.Problems = append(s.Problems, check.Problem{
				Topic: check.TopicMachine, Node: m.Node.Name, What: (&fleet.NodeError{Name: m.Node.Name, Err: m.Unreached}).Error(), Remedy: remedy,
			})
		}
	}
}

// apiTimeout is the default limit for a series of requests to the API, whose server may die meanwhile.
const apiTimeout = time.Minute

// statusNodes fills in s.Nodes, and runs all checks that need the API.
func statusNodes(ctx context.Context, f *fleet.Fleet, overview func() (*kube.Overview, error), s *status.Status) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(f.Timeout, apiTimeout))
	defer cancel()
	for _, m := range f.Machines {
		s.Nodes = append(s.Nodes, status.Node{
			Name: m.Node.Name, Role: string(m.Node.Role), Address: m.Node.Address.String(),
			Reachable: m.Facts.Hostname != "" || m.Elsewhere(), OS: m.Facts.OS, Kernel: m.Facts.Kernel,
		})
	}
	client, err := f.AnyAPI(ctx)
	if err != nil {
		s.Problems = append(s.Problems, check.Problem{Topic: check.TopicAPI, What: err.Error(), Remedy: "journalctl -u kubelet and /var/log/pods on a control plane show why; " + byApply(f, "mends what differs")})
		return
	}
	o, err := overview()
	if err != nil {
		s.Problems = append(s.Problems, fromError(err))
		return
	}
	var tests sync.WaitGroup
	var failed []check.Problem
	tests.Go(func() {
		defer exit.OnPanic()
		s.Function, failed = testFunction(ctx, f, client, o)
	})
	noNetwork := statusNoNetwork(ctx, f, s)
	for _, n := range o.NodeInfo() {
		i := slices.IndexFunc(s.Nodes, func(declared status.Node) bool { return declared.Name == n.Name })
		if i < 0 {
			i = len(s.Nodes)
			s.Nodes = append(s.Nodes, undeclared(f, n))
		}
		fill(&s.Nodes[i], n)
		if explained := noNetwork && kube.LacksNetwork(n.NotReady); n.NotReady != "" && !explained {
			s.Problems = append(s.Problems, check.Problem{Topic: check.TopicNode, Node: n.Name, What: "not Ready: " + n.NotReady, Remedy: notReadyRemedy(f, n)})
		}
	}
	for _, n := range s.Nodes {
		if !n.Joined && n.Role != string(config.LoadBalancer) {
			s.Problems = append(s.Problems, check.Problem{Topic: check.TopicNode, Node: n.Name, What: "has not joined the cluster", Remedy: joining(f)})
		}
	}
	if err := statusMachineLoss(ctx, f, client, o, s); err != nil {
		s.Problems = append(s.Problems, fromError(err))
	}
	statusSubnetLeases(o, s)
	statusMTU(ctx, f, o, s)
	if err := o.SystemReady(nil); err != nil {
		s.Problems = append(s.Problems, check.Problem{Topic: check.TopicPods, What: err.Error(), Remedy: "kubectl -n kube-system describe pod"})
	}
	statusPolicies(f, o, s)
	statusAddresses(ctx, f, client, s)
	tests.Wait()
	s.Problems = append(s.Problems, failed...)
}

func fill(n *status.Node, info kube.NodeInfo) {
	n.Joined, n.Ready, n.Cordoned = true, info.NotReady == "", info.Cordoned
	n.Version, n.Runtime, n.Pods, n.Conditions = info.Version, info.Runtime, info.Pods, info.Conditions
	if n.OS == "" {
		n.OS, n.Kernel = info.OS, info.Kernel
	}
}

// statusCertificates lists every authority and the soonest to expire of each node's certificates.
// The nodes' certificates are those that their machines have.
func statusCertificates(f *fleet.Fleet, s *status.Status) {
	all := slices.DeleteFunc(f.Certs.Expiries(), func(e pki.Expiry) bool { return !e.CA })
	for _, m := range f.Machines {
		all = append(all, pki.DeployedExpiries(m.Node, m.Facts.Certificates)...)
	}
	soonest := map[string]int{}
	for _, e := range all {
		if time.Now().After(e.Renewed) {
			s.Problems = append(s.Problems, check.Problem{Node: e.Node, What: "certificate " + e.Name + " expires " + e.NotAfter.Format(time.DateOnly), Remedy: byApply(f, "renews it")})
		}
		certificate := status.Certificate{Name: e.Name, Node: e.Node, CA: e.CA, Expires: e.NotAfter}
		i, seen := soonest[e.Node]
		switch {
		case e.Node == "" || !seen:
			soonest[e.Node] = len(s.Certificates)
			s.Certificates = append(s.Certificates, certificate)
		case e.NotAfter.Before(s.Certificates[i].Expires):
			s.Certificates[i] = certificate
		}
	}
}

// health sums up the status: down without an API server or quorum, degraded with any problem.
func health(s *status.Status) status.Health {
	voting := slices.ContainsFunc(s.Etcd, func(m status.Member) bool { return m.Healthy && !m.Learner })
	serving := slices.ContainsFunc(s.ControlPlane, func(c status.ControlPlane) bool { return c.APIServer != nil && c.APIServer.Healthy })
	switch {
	// One that reads through its leader is enough of a proof: there may be fewer members than the file has control planes.
	case !serving || !voting:
		return status.Down
	case len(s.Problems) > 0:
		return status.Degraded
	}
	return status.Healthy
}
