package status

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
)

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
func connectReadyAPI(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) (*kube.Client, error) {
	switch {
	case m.IsRemote():
		return f.ConnectReadyAPI(ctx, m.Node.Address)
	case m.Host == nil:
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
		client, err := connectReadyAPI(ctx, f, m)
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
