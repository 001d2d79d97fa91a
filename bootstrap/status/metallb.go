package status

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// statusAddresses reports MetalLB workloads that are not available. An apply does not wait for them, and Services
// may answer until a machine fails. MetalLB does not run in a copy of another cluster.
func statusAddresses(ctx context.Context, f *fleet.Fleet, client *kube.Client, s *status.Status) {
	if len(f.Cluster.AddressPools) == 0 || fleet.IsCopy(f) {
		return
	}
	for _, o := range components.MetalLBWorkloads() {
		if err := client.CheckAvailable(ctx, o); err != nil {
			s.Problems = append(s.Problems, check.Problem{
				Topic: check.TopicPods, Webhook: kube.FailedWebhook(err),
				What:   "addresses of Services: " + kube.ID(o) + ": " + err.Error(),
				Remedy: "kubectl -n " + components.MetalLBNamespace + " describe pod",
			})
		}
	}
	statusRouters(f, s)
}

// statusRouters reports the nodes that have no BGP session with their router.
func statusRouters(f *fleet.Fleet, s *status.Status) {
	for _, p := range config.Peers(f.Cluster.AddressPools) {
		var silent []string
		for _, m := range f.Machines {
			if p.Selects(m.Node) && m.Facts.Hostname != "" && !slices.Contains(m.Facts.Connected, bgpServer(p)) {
				silent = append(silent, m.Node.Name)
			}
		}
		if len(silent) > 0 {
			s.Problems = append(s.Problems, check.Problem{
				What: "addresses of Services: no BGP session between the router " + p.Router.String() + " and " +
					strings.Join(sanitize.Abbreviate(silent, 10), ", "),
				Remedy: "look at the router's list of neighbours; what the nodes say: kubectl -n " +
					components.MetalLBNamespace + " logs -l k8s-app=metallb-speaker --prefix",
			})
		}
	}
}

// bgpServers returns the BGP addresses of all declared routers.
func bgpServers(c *config.Cluster) (out []netip.AddrPort) {
	for _, p := range config.Peers(c.AddressPools) {
		out = append(out, bgpServer(p))
	}
	return out
}

func bgpServer(p config.Peer) netip.AddrPort { return netip.AddrPortFrom(p.Router, 179) }
