//go:build torture

package test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"
)

// TestRestoreFromBeforeAMove restores Nodes that announce addresses which their machines no longer have.
func TestRestoreFromBeforeAMove(t *testing.T) {
	c := newCluster(t, "moved", "10.104.2", "cp-1=31", "w-1=41")
	file := c.write("load_balancer \"vip\" {}\n" + nodeBlock("cp-1", "control-plane", "31") + nodeBlock("w-1", "worker", "41"))
	c.must("apply")
	announces := func(name, want string) error {
		got := c.kubectl("get", "node", name, "-o", `jsonpath={.metadata.annotations.flannel\.alpha\.coreos\.com/public-ip}`)
		if strings.TrimSpace(got) != want {
			return fmt.Errorf("the Node %s announces %s, want %s", name, got, want)
		}
		return nil
	}
	// A restore may or may not restart slipway-network, which announces when it starts. Here it keeps running.
	c.kubectl("annotate", "node", "w-1", "--overwrite", "flannel.alpha.coreos.com/public-ip="+c.net+".51")
	eventually(t, 30*time.Second, "the true address", func() error { return announces("w-1", c.net+".41") })

	archive, _ := c.archive(file)
	for machine, former := range map[string]string{"cp-1": ".31", "w-1": ".41"} {
		c.readdress(machine, c.at(machine))
		c.replaceIn(file, c.net+former, c.at(machine))
	}
	c.must("apply")
	c.must("backup", "restore", archive, "--yes")

	for _, name := range []string{"cp-1", "w-1"} {
		if err := announces(name, c.at(name)); err != nil {
			t.Error(err)
		}
	}
	server, client := c.startIdlePod("server", "cp-1", 0), c.startIdlePod("client", "w-1", 0)
	listener, err := inPod(server, func() (net.Listener, error) { return net.Listen("tcp", ":7") })
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	conn, err := inPod(client, func() (net.Conn, error) { return net.DialTimeout("tcp", server.address+":7", 20*time.Second) })
	if err != nil {
		t.Fatalf("a pod of w-1 does not reach one of cp-1: %v", err)
	}
	conn.Close()
	c.want(0, "plan")
}
