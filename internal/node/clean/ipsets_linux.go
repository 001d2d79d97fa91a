package clean

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/slipway/slipway/internal/node/kernel"
	"github.com/slipway/slipway/internal/node/machine"
)

// ipsetTimeout is how long the kernel may take to release an IP set after the last rule that used it is gone.
const ipsetTimeout = 10 * time.Second

// removeSets removes kube-proxy's sets, as soon as no rule uses them any more.
func removeSets(ctx context.Context, m machine.Machine) error {
	k, err := kernel.Current(m)
	if err != nil || !k.Has("ip_set") {
		return err // to ask would load the module
	}
	sets, err := netlink.IpsetListAll()
	if err != nil {
		return fmt.Errorf("list IP sets: %w", err)
	}
	var errs []error
	for _, s := range sets {
		if !strings.HasPrefix(s.SetName, "KUBE-") {
			continue
		}
		var busy error
		err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, ipsetTimeout, true, func(context.Context) (bool, error) {
			busy = netlink.IpsetDestroy(s.SetName)
			return busy == nil, nil
		})
		if err != nil {
			errs = append(errs, fmt.Errorf("remove the IP set %s: %w", s.SetName, busy))
		}
	}
	return errors.Join(errs...)
}
