package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/distro/kube/subnetlease"
)

// ignoredLeases judges nodes by the pod range in flannel's configuration. If that is unreadable or holds no node's range, it returns none: the
// fault is then in the configuration, where the comparison with the cluster file finds it.
func (c *Client) ignoredLeases(ctx context.Context, nodes []corev1.Node) ([]subnetlease.Rejection, error) {
	config, err := c.Typed.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, "flannel", metav1.GetOptions{ResourceVersion: "0"})
	if apierrors.IsNotFound(err) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read flannel's configuration: %w", err)
	}
	var conf struct{ Network, IPv6Network netip.Prefix }
	if json.Unmarshal([]byte(config.Data["net-conf.json"]), &conf) != nil {
		return nil, nil
	}
	var all []subnetlease.Rejection
	for _, network := range []netip.Prefix{conf.Network, conf.IPv6Network} {
		claims, fits := make([]subnetlease.Claim, len(nodes)), false
		for i := range nodes {
			claims[i] = subnetlease.ClaimOf(&nodes[i]).In(network, conf.Network.IsValid() && conf.IPv6Network.IsValid())
			_, inside := claims[i].Subnet(network)
			fits = fits || inside
		}
		if fits {
			_, rejected := subnetlease.Resolve(network, claims, nil)
			all = append(all, rejected...)
		}
	}
	return all, nil
}
