package approver

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"

	"github.com/slipway/slipway/distro/kube/issued"
)

// addressMap is the ConfigMap in kube-system that remembers, by node name, the address for which a certificate was approved first. Nodes
// cannot write it. An entry outlives its Node: a node could delete its Node and register with another address.
const addressMap = issued.AddressMap

// rememberAddress keeps the address as the node's if it has none yet and judge agrees. A node that has another is refused.
// In a dual-stack cluster, that holds for each IP family, and a space separates the two addresses.
func (a *approver) rememberAddress(
	ctx context.Context, c *cluster, node string, address netip.Addr, judge func(approved map[string]string) error,
) error {
	return a.editAddresses(ctx, func(approved map[string]string) error {
		first := approved[node]
		switch known := strings.Fields(first); {
		case slices.Contains(known, address.String()):
			return nil
		case len(known) == 0, len(known) == 1 && c.isDualStack() && strings.Contains(first, ":") != address.Is6():
			if err := judge(approved); err != nil {
				return err
			}
			approved[node] = strings.Join(append(known, address.String()), " ")
			return nil
		default:
			return refuse("%s is not the address of node %s: it joined with %s. If it has moved: slipway reset there, then join again", address, node, first)
		}
	})
}

// forgetAddress lets a machine that joins anew have another address than the one that had its name before.
func (a *approver) forgetAddress(ctx context.Context, node string) error {
	return a.editAddresses(ctx, func(approved map[string]string) error {
		delete(approved, node)
		return nil
	})
}

// editAddresses changes what is remembered, again from the start if another approver does so at the same time.
func (a *approver) editAddresses(ctx context.Context, change func(map[string]string) error) error {
	list := a.client.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		kept, err := list.Get(ctx, addressMap, metav1.GetOptions{})
		if err != nil {
			return fmt.Errorf("read the approved addresses: %w", err)
		}
		changed := kept.DeepCopy()
		if changed.Data == nil {
			changed.Data = map[string]string{}
		}
		if err := change(changed.Data); err != nil || maps.Equal(kept.Data, changed.Data) {
			return err
		}
		_, err = list.Update(ctx, changed, metav1.UpdateOptions{})
		return err
	})
}
