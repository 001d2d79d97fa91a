package status

import (
	"context"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
)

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
			Remedy: sanitize.Line("repair its server; if that is gone for good: kubectl delete " + w.Object),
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
