package harness

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/slipway/slipway/internal/lab"
)

// Isolate plugs machines into a switch of their own. The returned function plugs one of them back.
func (c *Cluster) Isolate(machines ...string) (plugBack func(machine string)) {
	c.T.Helper()
	island := "cut-" + c.Name
	c.OnHost("ip", "link", "add", island, "up", "type", "bridge")
	c.T.Cleanup(func() { c.OnHost("ip", "link", "delete", island) })
	var all []lab.MachineStatus
	NoError(c.T, json.Unmarshal([]byte(c.Lab("list", "-o", "json")), &all))
	plug := func(machine, bridge string) {
		cable := all[slices.IndexFunc(all, func(m lab.MachineStatus) bool { return m.Name == machine })].Veth
		c.OnHost("ip", "link", "set", "dev", cable, "master", bridge)
	}
	for _, machine := range machines {
		plug(machine, island)
	}
	return func(machine string) { plug(machine, "lab-"+c.Name) }
}

// AwaitGivenUp waits until a control plane has obeyed a stop notice. It must have kept its data, and no shared address.
func (c *Cluster) AwaitGivenUp(machine string) {
	c.T.Helper()
	c.AwaitOutput(machine, "stopped", `! pgrep 'etcd|kube-apiserver|keepalived|kubelet' && ! systemctl is-enabled -q kubelet &&
		! ip -o address | grep -q ' eth0 .*/32 ' && test -s /var/lib/etcd/removed-*/snap/db && ! test -e /var/lib/etcd/member && echo stopped`)
}

// StartGivenUp boots control planes that have a quorum together, and waits until they have stopped. Their API servers must
// never be ready, since a load balancer would then give them clients.
func (c *Cluster) StartGivenUp(machines ...string) {
	c.T.Helper()
	ctx, cancel := context.WithCancel(c.T.Context())
	defer cancel()
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	var asking errgroup.Group
	for _, machine := range machines {
		asking.Go(func() error {
			for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
				answer, err := client.Get("https://" + c.At(machine) + ":6443/readyz")
				if err == nil && answer.Body.Close() == nil && answer.StatusCode == http.StatusOK {
					return fmt.Errorf("the API server on %s was ready", machine)
				}
			}
			return nil
		})
	}
	c.Lab("start", machines...)
	for _, machine := range machines {
		c.AwaitGivenUp(machine)
	}
	cancel()
	NoError(c.T, asking.Wait())
}
