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
	if errors.Is(err, statedir.ErrEmpty) || errors.Is(err, fleet.ErrTakeOver) {
		s := newStatus(f)
		s.Problems = append(s.Problems, status.Problem{What: "there is no state directory for this cluster, and no control plane that answers has its keys", Remedy: "slipway apply -f " + f.Cluster.File})
		return s, nil
	} else if err != nil {
		return nil, err
	}
	return Begin(ctx, f)(), nil
}

func newStatus(f *fleet.Fleet) *status.Status {
	return &status.Status{Cluster: f.Cluster.Name, Kubernetes: f.Cluster.Kubernetes, Time: time.Now(), Health: status.Absent, Endpoint: f.Cluster.Endpoint.String()}
}

// Begin is the first half of Status: it connects to the machines. finish does the rest, and needs f.Certs. It only reads f, so others may
// use the machines at the same time.
func Begin(ctx context.Context, f *fleet.Fleet) (finish func() *status.Status) {
	s := newStatus(f)
	var change *declaration.Upgrade
	if f.Certs != nil {
		change = declaration.TryRefresh(ctx, f)
	}
	reachAll(ctx, f, s)
	fleet.PinAPI(ctx, f)
	return func() *status.Status {
		var parts, kept status.Status
		var all sync.WaitGroup
		all.Go(func() {
			defer exit.OnPanic()
			statusEtcd(ctx, f, &parts)
			statusControlPlane(ctx, f, &parts)
		})
		all.Go(func() {
			defer exit.OnPanic()
			statusBackups(ctx, f, &kept)
		})
		statusNodes(ctx, f, s)
		statusVolumes(f, s)
		all.Wait()
		s.Etcd, s.ControlPlane, s.Backups, s.Problems = parts.Etcd, parts.ControlPlane, kept.Backups, slices.Concat(s.Problems, parts.Problems, kept.Problems)
		statusCertificates(f, s)
		if err := errors.Join(statusRollout(ctx, f, s, change), statusRestore(f, s), statusRecovery(f, s), statusOperation(ctx, f, s)); err != nil {
			s.Problems = append(s.Problems, status.Problem{What: "it is not known whether an operation is unfinished: " + err.Error()})
		}
		s.Health, s.EndOfLife = health(s), endOfLife(kubeversion.Known(), s)
		return s
	}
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
			s.Problems = append(s.Problems, status.Problem{
				About: status.AboutMachine, Node: m.Node.Name, What: fleet.NodeError(m.Node.Name, m.Unreached).Error(), Remedy: remedy,
			})
		}
	}
}

func statusNodes(ctx context.Context, f *fleet.Fleet, s *status.Status) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(f.Timeout, time.Minute)) // for all requests to a server that dies meanwhile
	defer cancel()
	declared := map[string]int{}
	for _, m := range f.Machines {
		declared[m.Node.Name] = len(s.Nodes)
		s.Nodes = append(s.Nodes, status.Node{
			Name: m.Node.Name, Role: string(m.Node.Role), Address: m.Node.Address.String(),
			Reachable: m.Facts.Hostname != "" || m.Elsewhere(), OS: m.Facts.OS, Kernel: m.Facts.Kernel,
		})
	}
	client, err := f.AnyAPI(ctx)
	if err != nil {
		s.Problems = append(s.Problems, status.Problem{About: status.AboutAPI, What: err.Error(), Remedy: "journalctl -u kubelet and /var/log/pods on a control plane show why; " + byApply(f, "mends what differs")})
		return
	}
	live, err := client.NodeInfo(ctx)
	if err != nil {
		s.Problems = append(s.Problems, status.Problem{What: err.Error()})
		return
	}
	var tests sync.WaitGroup
	var failed []status.Problem
	tests.Go(func() {
		defer exit.OnPanic()
		s.Function, failed = testFunction(ctx, f, client)
	})
	noNetwork := statusNoNetwork(ctx, f, s)
	for _, n := range live {
		i, known := declared[n.Name]
		if !known {
			i = len(s.Nodes)
			s.Nodes = append(s.Nodes, undeclared(f, n))
		}
		fill(&s.Nodes[i], n)
		if explained := noNetwork && kube.LacksNetwork(n.NotReady); n.NotReady != "" && !explained {
			s.Problems = append(s.Problems, status.Problem{About: status.AboutNode, Node: n.Name, What: "not Ready: " + n.NotReady, Remedy: notReadyRemedy(f, n)})
		}
	}
	for _, n := range s.Nodes {
		if !n.Joined && n.Role != string(config.LoadBalancer) {
			s.Problems = append(s.Problems, status.Problem{About: status.AboutNode, Node: n.Name, What: "has not joined the cluster", Remedy: joining(f)})
		}
	}
	if err := statusMachineLoss(ctx, f, client, s); err != nil {
		s.Problems = append(s.Problems, status.Problem{What: err.Error()})
	}
	statusSubnetLeases(ctx, client, s)
	statusMTU(ctx, f, client, s)
	if err := client.SystemReady(ctx); err != nil {
		s.Problems = append(s.Problems, status.Problem{About: status.AboutPods, What: err.Error(), Remedy: "kubectl -n kube-system describe pod"})
	}
	statusPolicies(ctx, f, client, s)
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
			s.Problems = append(s.Problems, status.Problem{Node: e.Node, What: "certificate " + e.Name + " expires " + e.NotAfter.Format(time.DateOnly), Remedy: byApply(f, "renews it")})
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
	voters := 0
	for _, m := range s.Etcd {
		if m.Healthy && !m.Learner {
			voters++
		}
	}
	serving := slices.ContainsFunc(s.ControlPlane, func(c status.ControlPlane) bool { return c.APIServer != nil && c.APIServer.Healthy })
	switch {
	// One that reads through its leader is enough of a proof: there may be fewer members than the file has control planes.
	case !serving || voters == 0:
		return status.Down
	case len(s.Problems) > 0:
		return status.Degraded
	}
	return status.Healthy
}
