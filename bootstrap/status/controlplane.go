package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// errUnreached is the error of each part on a machine that could not be reached. The reason is reported once, with the machine.
var errUnreached = errors.New("the machine cannot be reached")

// statusControlPlane asks etcd and the other components of all machines for their health, in parallel.
func statusControlPlane(
	ctx context.Context, f *fleet.Fleet, mode mode, overview func() (*kube.Overview, error), s *status.Status,
) {
	machines := f.WithRole(config.ControlPlane, config.LoadBalancer)
	s.ControlPlane = make([]status.ControlPlane, len(machines))
	var all sync.WaitGroup
	for i, m := range machines {
		all.Go(func() {
			defer exit.OnPanic()
			s.ControlPlane[i] = askComponents(ctx, f, m)
		})
	}
	statusEtcd(ctx, f, mode, s)
	all.Wait()
	o, _ := overview() // statusNodes reports the error
	for i, m := range machines {
		c := &s.ControlPlane[i]
		if j := slices.IndexFunc(s.Etcd, func(e status.EtcdMember) bool { return e.Node == c.Node }); j >= 0 {
			c.Etcd = &status.Component{Healthy: s.Etcd[j].Healthy, Leader: s.Etcd[j].Leader}
		}
		if o != nil && c.Scheduler != nil {
			c.ControllerManager.Leader = o.Leader(layout.ControllerManager) == c.Node
			c.Scheduler.Leader = o.Leader(layout.Scheduler) == c.Node
		}
		if !connectionFailed(m) {
			s.Problems = append(s.Problems, componentProblems(mode, *c)...)
		}
	}
	s.Problems = append(s.Problems, mode.endpointProblems(s.ControlPlane)...)
}

// askComponents returns the health of the components on m, except etcd.
func askComponents(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) status.ControlPlane {
	c := status.ControlPlane{Node: m.Node.Name}
	if m.Node.Role == config.ControlPlane {
		_, err := connectReadyAPI(ctx, m)
		c.APIServer = component(err)
	}
	if m.IsRemote() {
		return c
	}
	if m.Node.Role == config.ControlPlane {
		c.ControllerManager = component(listening(ctx, m, layout.Loopback(layout.ControllerManagerPort)))
		c.Scheduler = component(listening(ctx, m, layout.Loopback(layout.SchedulerPort)))
	}
	if slices.ContainsFunc(f.Cluster.LoadBalancers(), func(n config.Node) bool { return n.Name == m.Node.Name }) {
		c.HAProxy = component(listening(ctx, m, layout.Loopback(layout.HAProxyHealthPort)))
		c.Keepalived = component(alive(m, keepalived))
		_, c.Keepalived.Leader = m.Facts.Addresses[f.Cluster.Endpoint.Addr().String()]
	}
	return c
}

// componentProblems reports the unhealthy components of one machine, except etcd, which [statusEtcd] reports.
func componentProblems(mode mode, c status.ControlPlane) []check.Problem {
	var out []check.Problem
	for _, part := range []struct {
		pod string
		is  *status.Component
	}{
		{layout.APIServer, c.APIServer}, {layout.ControllerManager, c.ControllerManager}, {layout.Scheduler, c.Scheduler},
		{"haproxy", c.HAProxy}, {keepalived, c.Keepalived},
	} {
		if part.is == nil || part.is.Healthy {
			continue
		}
		out = append(out, check.Problem{
			Topic: check.TopicComponent, Component: part.pod,
			Node: c.Node, What: part.pod + ": " + part.is.Message,
			Remedy: "/var/log/pods/kube-system_" + part.pod + "-* on the machine shows why; " +
				mode.repairRemedy("starts it again"),
		})
	}
	return out
}

func component(err error) *status.Component {
	if err != nil {
		return &status.Component{Message: err.Error()}
	}
	return &status.Component{Healthy: true}
}

// keepalived is the program that holds the shared address. It listens nowhere, so its process is looked for.
const keepalived = "keepalived"

// alive returns nil if the machine's facts list a process of the program.
func alive(m *fleet.Machine, program string) error {
	switch {
	case m.Host == nil:
		return errUnreached
	case m.Facts.Hostname == "":
		return errors.New("the machine told nothing of itself")
	case !slices.Contains(m.Facts.Running, program):
		return fmt.Errorf("no process %s runs", program)
	}
	return nil
}

// listening returns nil if the machine accepts connections at the address.
func listening(ctx context.Context, m *fleet.Machine, address string) error {
	if m.Host == nil {
		return errUnreached
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // a slow machine is not a dead one
	defer cancel()
	conn, err := m.Host.Dial(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}

const (
	// apiTestTimeout limits one test at one server. It is longer than the 10 seconds that a webhook has by default.
	apiTestTimeout = 15 * time.Second
	// parallelAPITests is the number of concurrent tests for each server. An API server accepts 100 concurrent requests
	// on a connection. The client would open a new connection for each further one.
	parallelAPITests = 80
)

// apiServer is a ready API server and its machine.
type apiServer struct {
	machine *fleet.Machine
	client  *kube.Client
}

// apiTest is something that must work through every API server, because a client may reach any of them.
type apiTest struct {
	run     func(context.Context, apiServer) error
	score   *status.Score // counts the result
	problem check.Problem // describes a failure, without its evidence
}

// connectReadyAPI returns a client of the API server on m. It fails unless that server is ready.
func connectReadyAPI(ctx context.Context, m *fleet.Machine) (*kube.Client, error) {
	if connectionFailed(m) {
		return nil, errUnreached
	}
	if err := m.CheckAPIReady(ctx); err != nil {
		return nil, err
	}
	return m.API()
}

// findAPIServers returns the API servers that are ready, in the order of the cluster file. It leaves out the control
// planes that are not among the Nodes in service, unless none is.
func findAPIServers(ctx context.Context, f *fleet.Fleet, inService []corev1.Node) []apiServer {
	machines := slices.DeleteFunc(f.ControlPlanes(), func(m *fleet.Machine) bool {
		return !slices.ContainsFunc(inService, func(n corev1.Node) bool { return n.Name == m.Node.Name })
	})
	if len(machines) == 0 {
		machines = f.ControlPlanes()
	}
	servers := make([]apiServer, len(machines))
	_ = fleet.ForEach(machines, func(m *fleet.Machine) error { // statusControlPlane reports those that are not ready
		client, err := connectReadyAPI(ctx, m)
		servers[slices.Index(machines, m)] = apiServer{m, client}
		return err
	})
	return slices.DeleteFunc(servers, func(s apiServer) bool { return s.client == nil })
}

// runAPITests runs each test at each server, counts the results, and returns one problem for each test that has failed.
func runAPITests(ctx context.Context, servers []apiServer, tests []apiTest) (problems []check.Problem) {
	results := make([][]error, len(tests))
	var all errgroup.Group
	all.SetLimit(parallelAPITests * len(servers))
	for i, test := range tests {
		results[i] = make([]error, len(servers))
		for j, server := range servers {
			all.Go(func() error {
				defer exit.OnPanic()
				if ctx.Err() != nil { // other tests have hung, and report that
					results[i][j] = kube.ErrUntested
					return nil
				}
				ctx, cancel := context.WithTimeout(ctx, apiTestTimeout)
				defer cancel()
				// A machine that has rebooted resets the API server's old connection at the first attempt.
				if err := test.run(ctx, server); errors.Is(err, kube.ErrUntested) || err != nil && test.run(ctx, server) != nil {
					results[i][j] = err
				}
				return nil
			})
		}
	}
	_ = all.Wait() // the errors are in results
	for i, test := range tests {
		problems = append(problems, test.record(servers, results[i])...)
	}
	return problems
}

// record counts the test's results, which are in the order of servers, and returns its problem if it has one. If the
// test has passed at some servers, the problem names the others.
func (t apiTest) record(servers []apiServer, results []error) []check.Problem {
	var failed []string
	var first error
	for i, err := range results {
		if err != nil && !errors.Is(err, kube.ErrUntested) {
			failed, first = append(failed, servers[i].machine.Node.Name), cmp.Or(first, err)
		}
	}
	passed := slices.Contains(results, nil)
	if passed || first != nil {
		t.score.Add(first == nil)
	}
	if first == nil {
		return nil
	}
	p := t.problem
	p.Evidence, p.Webhook = []string{sanitize.Line(first.Error())}, cmp.Or(p.Webhook, kube.FailedWebhook(first))
	if passed {
		p.Nodes, p.What = failed, p.What+" through "+fleet.JoinWithAnd(failed)
	}
	return []check.Problem{p}
}

// statusEtcd adds the members and the problems that slipway etcd status reports. It leaves out the problems of machines
// that cannot be reached, which are reported once.
func statusEtcd(ctx context.Context, f *fleet.Fleet, mode mode, s *status.Status) {
	q, err := quorum.Observe(ctx, f)
	if err != nil {
		s.Problems = append(s.Problems, fromError(err))
		return
	}
	report := admin.Report(ctx, f, q, admin.StatusOptions{})
	lost := mode.quorumProblems(ctx, report.Members) // it has the better remedy
	s.Etcd = report.Members
	for _, p := range report.Problems {
		unreached := slices.ContainsFunc(f.Machines, func(m *fleet.Machine) bool { return m.Node.Name == p.Node && connectionFailed(m) })
		if !unreached && (p.Topic != check.TopicQuorum || lost == nil) {
			s.Problems = append(s.Problems, p)
		}
	}
	s.Problems = append(s.Problems, lost...)
}

// idleProvisioner warns if no volume provisioner works. That can happen while all pods are Ready.
func idleProvisioner(c *config.Cluster, o *kube.Overview) []check.Problem {
	provisions := func(d appsv1.Deployment) bool {
		return d.Namespace == components.VolumesNamespace && ptr.Deref(d.Spec.Replicas, 1) > 0
	}
	if c.Volumes.Disabled || slices.ContainsFunc(o.Deployments.Items, provisions) {
		return nil
	}
	return []check.Problem{{
		Topic: check.TopicControllers, What: "no volume provisioner is at work", Remedy: askDoctor, Warning: true,
		Evidence: []string{"its Deployment in " + components.VolumesNamespace + " is missing, or is scaled to zero"},
	}}
}
