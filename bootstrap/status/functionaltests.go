package status

import (
	"context"
	"slices"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/connectivity"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
)

// testFunction tests API writes, admission, DNS, Services and the traffic between pods. Healthy components do not
// prove that these work.
func testFunction(
	ctx context.Context, f *fleet.Fleet, mode mode, client *kube.Client, o *kube.Overview,
) (*status.FunctionalTests, []check.Problem) {
	var writes, webhooks error
	var api sync.WaitGroup
	api.Go(func() {
		defer exit.OnPanic()
		writes = client.CheckWritable(ctx)
	})
	api.Go(func() {
		defer exit.OnPanic()
		webhooks = client.CheckWebhooks(ctx)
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
	function.Writes = writes == nil && webhooks == nil
	if writes != nil {
		problems = append(problems, check.Problem{
			Topic: check.TopicWrites, Webhook: kube.FailedWebhook(writes),
			What: "the API accepts no writes", Evidence: []string{sanitize.Line(writes.Error())},
			Remedy: "slipway etcd status shows whether etcd is full",
		})
	}
	if webhooks != nil {
		problems = append(problems, check.Problem{
			Topic: check.TopicAdmission, Webhook: kube.FailedWebhook(webhooks),
			What: "a new pod is not admitted", Evidence: []string{sanitize.Line(webhooks.Error())},
			Remedy: "start the webhook's pods, or delete it: " +
				"kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations",
		})
	}
	return function, problems
}
