package status

import (
	"context"
	"time"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/client/kube"
)

// summaryDelay is how long kubelet-approver may take to publish the change of a Node.
const summaryDelay = 2 * time.Second

// checkNodeSummary warns if the admission policies have no current summary of the Nodes. The approver stays Ready when
// a webhook refuses its writes.
func checkNodeSummary(ctx context.Context, client *kube.Client, o *kube.Overview) []check.Problem {
	err := client.CheckNodeSummary(ctx, components.ExternalIPsPolicy, &o.Nodes)
	if err != nil {
		select {
		case <-ctx.Done():
		case <-time.After(summaryDelay):
			err = client.CheckNodeSummary(ctx, components.ExternalIPsPolicy, nil)
		}
	}
	if err == nil {
		return nil
	}
	return []check.Problem{{
		Topic: check.TopicNodeSummary, What: "the admission policies for volumes and externalIPs may not know the current Nodes",
		Evidence: []string{sanitize.Line(err.Error())}, Warning: true,
		Remedy: "if that lasts, look for a refused write: kubectl logs -n kube-system -l k8s-app=kubelet-approver",
	}}
}
