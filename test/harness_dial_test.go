//go:build torture

package test

import (
	"context"
	"net"
	"path/filepath"
)

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// dialFrom returns a function that opens connections from a machine. This host is a stranger to etcd and the kubelets.
func (c *cluster) dialFrom(machine string) dialFunc {
	there := idlePod{namespace: filepath.Join(c.labDir(), "machines", machine, "netns")}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		return inPod(there, func() (net.Conn, error) { return new(net.Dialer).DialContext(ctx, network, address) })
	}
}
