package status

import (
	"context"
	"slices"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/connectivity"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
)

// testFunction tests the API servers, DNS, Services and the traffic between pods. Healthy components do not prove that
// these work.
func testFunction(
	ctx context.Context, f *fleet.Fleet, mode mode, client *kube.Client, o *kube.Overview, aggregated []kube.APIService,
) (*status.FunctionalTests, []check.Problem) {
	var scores status.APITests
	var failed []check.Problem
	var api sync.WaitGroup
	api.Go(func() {
		defer exit.OnPanic()
		scores, failed = testAPIServers(ctx, f, mode, client, o, aggregated)
	})
	function, problems := connectivity.Test(ctx, f, client, o)
	isProxy := func(d appsv1.DaemonSet) bool { return d.Namespace == metav1.NamespaceSystem && d.Name == "kube-proxy" }
	// The rules of kube-proxy outlive it, so the old Services still answer.
	if f.Cluster.Network.HasProxy() && !slices.ContainsFunc(o.DaemonSets.Items, isProxy) {
		problems = append(problems, check.Problem{
			Topic: check.TopicServices, What: "new Services may not answer",
			Evidence: []string{`daemonsets.apps "kube-proxy" not found`}, Remedy: mode.repairRemedy("installs kube-proxy"),
		})
	}
	api.Wait()
	function.APITests = scores
	return function, append(problems, failed...)
}

// testAPIServers tests writes, tokens, webhooks and kubelets through each API server that is ready.
func testAPIServers(
	ctx context.Context, f *fleet.Fleet, mode mode, client *kube.Client, o *kube.Overview, aggregated []kube.APIService,
) (scores status.APITests, problems []check.Problem) {
	var writes status.Score
	tests := []apiTest{{
		run: func(ctx context.Context, s apiServer) error { return s.client.CheckWritable(ctx) }, score: &writes,
		problem: check.Problem{
			Topic: check.TopicWrites, What: "the API accepts no writes",
			Remedy: "`slipway etcd status` shows whether etcd is full",
		},
	}, {
		run: func(ctx context.Context, s apiServer) error { return s.client.CheckPodAdmission(ctx) }, score: &writes,
		problem: check.Problem{
			Topic: check.TopicAdmission, What: "a new pod is not admitted",
			Remedy: "start the webhook's pods, or delete it: " +
				"`kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations`",
		},
	}, {
		run: func(ctx context.Context, s apiServer) error {
			return s.client.CheckTokens(ctx, f.Cluster.ServiceAccountIssuer(), f.Certs.ServiceAccountBundle())
		},
		score: &scores.Tokens,
		problem: check.Problem{
			Topic: check.TopicTokens, What: "the tokens of pods do not work",
			Remedy: mode.repairRemedy("restores the API server's keys and flags, and restarts it"),
		},
	}}
	tests = append(tests, keyTests(f, mode)...)
	extensions, err := extensionTests(ctx, f, mode, client, aggregated, &scores.Webhooks)
	if err != nil {
		problems = append(problems, fromError(err))
	}
	tests = append(tests, extensions...)
	now := clusterTime(f, time.Now())
	for _, n := range o.Nodes.Items {
		silent := slices.ContainsFunc(f.Machines, func(m *fleet.Machine) bool { return m.Node.Name == n.Name && connectionFailed(m) })
		isNew := now.Sub(n.CreationTimestamp.Time) <= check.GracePeriod // its kubelet may lack a serving certificate
		if !silent && !isNew && kube.NotReadyReason(&n) == "" {
			tests = append(tests, kubeletTest(n.Name, &scores.Kubelets))
		}
	}
	problems = append(problems, runAPITests(ctx, findAPIServers(ctx, f, o.Nodes.Items), tests)...)
	scores.Writes = writes.AllPassed()
	return scores, problems
}

// keyTests test an API server's certificate and its keys for Secrets.
func keyTests(f *fleet.Fleet, mode mode) []apiTest {
	tests := []apiTest{{
		run: func(ctx context.Context, s apiServer) error { return s.client.CheckSecretsReadable(ctx) }, score: new(status.Score),
		problem: check.Problem{
			Topic: check.TopicServerKeys, What: "Secrets cannot be listed or watched",
			Remedy: "give every API server the encryption key of that Secret again. " +
				"Only if no server and no backup has the key, delete the Secret with etcdctl del",
		},
	}}
	host := f.Cluster.EndpointName
	if address := f.Cluster.Endpoint.Addr(); host == "" && address.IsValid() {
		host = address.String()
	}
	if host == "" {
		return tests
	}
	return append(tests, apiTest{
		run: func(ctx context.Context, s apiServer) error { return s.client.CheckServerName(ctx, host) }, score: new(status.Score),
		problem: check.Problem{
			Topic: check.TopicServerKeys, What: "clients of the endpoint get a certificate without its name",
			Remedy: mode.repairRemedy("issues the right one"),
		},
	})
}

func kubeletTest(name string, score *status.Score) apiTest {
	return apiTest{
		run: func(ctx context.Context, s apiServer) error { return s.client.CheckKubelet(ctx, name) }, score: score,
		problem: check.Problem{
			Topic: check.TopicKubelet, Node: name, What: "kubectl logs and exec fail",
			Remedy: "check port 10250 of the machine, and `kubectl get csr`",
		},
	}
}

// definitionsTimeout limits the reading of CustomResourceDefinitions, whose schemas can add up to hundreds of megabytes.
// The webhooks of the remaining ones are not tested.
const definitionsTimeout = 3 * time.Second

// extensionTests returns a test for each server that the API servers call: admission webhooks, conversion webhooks and
// aggregated APIs. score counts the webhooks. After an error, it returns the tests that it has so far.
func extensionTests(
	ctx context.Context, f *fleet.Fleet, mode mode, client *kube.Client, aggregated []kube.APIService, score *status.Score,
) (tests []apiTest, _ error) {
	admission, err := client.BlockingWebhooks(ctx)
	if err != nil {
		return nil, err
	}
	for _, w := range admission {
		tests = append(tests, apiTest{run: webhookCheck(f, w), score: score, problem: check.Problem{
			Topic: check.TopicWebhook, Webhook: w.Name,
			What:   sanitize.Line("the admission webhook " + w.Name + " fails, and blocks writes"),
			Remedy: w.DownRemedy(),
		}})
	}
	listing, cancel := context.WithTimeout(ctx, definitionsTimeout)
	defer cancel()
	conversion, err := client.ConversionWebhooks(listing)
	if err != nil && listing.Err() == nil {
		return tests, err
	}
	for _, w := range conversion {
		tests = append(tests, apiTest{run: webhookCheck(f, w), score: score, problem: check.Problem{
			Topic: check.TopicWebhook, What: sanitize.Line("the conversion webhook of " + w.Name + " fails"),
			Remedy: "repair or reinstall its server. Deleting the CustomResourceDefinition would delete all its objects",
		}})
	}
	for _, a := range aggregated {
		tests = append(tests, apiTest{
			run: func(ctx context.Context, s apiServer) error { return s.client.CheckFrontProxy(ctx, a) }, score: new(status.Score),
			problem: check.Problem{
				Topic: check.TopicServerKeys, What: sanitize.Line("APIService " + a.Metadata.Name + " rejects requests"),
				Remedy: mode.repairRemedy("restores the front proxy's certificate") + "; then restart the APIService's pods",
			},
		})
	}
	return tests, nil
}

// webhookCheck returns a check that connects to w from the machine of an API server.
func webhookCheck(f *fleet.Fleet, w kube.Webhook) func(context.Context, apiServer) error {
	proxied := f.Cluster.HasFile(layout.APIServer, "egress-selector-config-file")
	return func(ctx context.Context, s apiServer) error {
		if s.machine.Host == nil || proxied {
			return kube.ErrUntested
		}
		return s.client.CheckWebhook(ctx, w, s.machine.Host.Dial)
	}
}

const (
	// aggregatorDelay is how long the API servers may take to notice that an APIService works again.
	aggregatorDelay = time.Minute

	askDoctor = "if that lasts, `slipway doctor` names the cause"
)

// failingWorkloads warns of workloads that are not ready. They do not degrade the cluster, because any tenant
// could then change the exit code of status. Those that have only just begun to fail are settling.
func failingWorkloads(o *kube.Overview, away []string, now time.Time) (problems []check.Problem, settling []string) {
	lasting, recent := o.FailingWorkloads(now, check.GracePeriod, away)
	if lasting != "" {
		problems = append(problems, check.Problem{
			Topic: check.TopicWorkloads, What: "some workloads are not ready", Evidence: []string{sanitize.Line(lasting)},
			Remedy: askDoctor, Warning: true,
		})
	}
	if recent != "" {
		settling = append(settling, sanitize.Line("some workloads are not ready yet: "+recent))
	}
	return problems, settling
}

// unavailableAPIs reports the aggregated APIs that are unavailable. One of them is enough to block the deletion of every
// namespace. If the API's Service exists, the problem is only a warning while a machine is away, or while the API's
// server may just have started. An API that has only just become unavailable is settling.
func unavailableAPIs(
	apis []kube.APIService, o *kube.Overview, away []string, now time.Time,
) (problems []check.Problem, settling []string) {
	for _, a := range apis {
		c := a.Unavailable()
		if c == nil {
			continue
		}
		if now.Sub(c.LastTransitionTime.Time) < check.GracePeriod {
			settling = append(settling, sanitize.Line("APIService "+a.Metadata.Name+" is not available yet"))
			continue
		}
		justStarted := slices.ContainsFunc(o.Pods.Items, func(p corev1.Pod) bool {
			return p.Namespace == a.Spec.Service.Namespace && kube.WhyNotReady(&p) == "" &&
				p.Spec.RestartPolicy == corev1.RestartPolicyAlways && now.Sub(kube.ReadinessChanged(&p)).Abs() < aggregatorDelay
		})
		problems = append(problems, check.Problem{
			Topic:    check.TopicWorkloads,
			What:     sanitize.Line("APIService " + a.Metadata.Name + " is unavailable, so namespaces cannot be deleted"),
			Evidence: []string{sanitize.Line(c.Message)},
			Remedy:   askDoctor,
			Warning:  c.Reason != "ServiceNotFound" && (justStarted || len(away) > 0),
		})
	}
	return problems, settling
}
