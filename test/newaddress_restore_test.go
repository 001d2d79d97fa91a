//go:build torture

package test

import (
	"net"
	"strings"
	"testing"
	"time"
)

// TestRestoreFromBeforeAMove restores Nodes that announce addresses which their machines no longer have.
func TestRestoreFromBeforeAMove(t *testing.T) {
	c := newCluster(t, "moved", "10.104.2", "cp-1=31", "w-1=41")
	file := c.writeSingle(nodeBlock("cp-1", "control-plane", "31") + nodeBlock("w-1", "worker", "41"))
	c.must("apply")
	archive, _ := c.archive(file)
	for machine, former := range map[string]string{"cp-1": ".31", "w-1": ".41"} {
		c.readdress(machine, c.at(machine))
		c.replaceIn(file, c.net+former, c.at(machine))
	}
	c.must("apply")
	t.Log(c.must("backup", "restore", archive, "--yes"))

	for _, name := range []string{"cp-1", "w-1"} {
		got := c.kubectl("get", "node", name, "-o", `jsonpath={.metadata.annotations.flannel\.alpha\.coreos\.com/public-ip}`)
		if strings.TrimSpace(got) != c.at(name) {
			t.Errorf("the Node %s announces %s, want %s", name, got, c.at(name))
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
