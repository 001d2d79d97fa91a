package network

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// yieldTimeout is longer than keepalived takes to react: two failed checks, a second apart.
const yieldTimeout = 15 * time.Second

// YieldAddress makes keepalived give up the virtual IP address for y.For, and waits up to 15 seconds until the address is
// gone. The request expires by itself. If y.For is 0, it lets the machine take the address again.
func YieldAddress(ctx context.Context, m machine.Machine, y node.YieldRequest) error {
	path := m.Path(y.File)
	if y.For == 0 {
		return machine.Ignore(fs.ErrNotExist, os.Remove(path))
	}
	until := strconv.FormatInt(time.Now().Add(y.For).Unix(), 10)
	if err := durable.WriteFile(path, []byte(until+"\n"), 0o644); err != nil {
		return err
	}
	err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, yieldTimeout, true, func(context.Context) (bool, error) {
		has, err := hasAddress(y.Address)
		return !has, err
	})
	if err != nil {
		return errors.Join(fmt.Errorf("the shared address %s has not moved to another machine: %w", y.Address, err),
			os.Remove(path))
	}
	return nil
}

func hasAddress(a netip.Addr) (bool, error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return false, err
	}
	for _, is := range all {
		if p, err := netip.ParsePrefix(is.String()); err == nil && p.Addr() == a {
			return true, nil
		}
	}
	return false, nil
}
