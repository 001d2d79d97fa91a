package relay

import (
	"net"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/node"
)

// TestIdleConnectionsDoNotBlockPeers opens many connections that send nothing, and then fetches as a machine of the cluster.
func TestIdleConnectionsDoNotBlockPeers(t *testing.T) {
	const text = "a layer"
	from, b := blob.Store{Dir: t.TempDir()}, node.Blob{Digest: node.Hash([]byte(text)), Size: int64(len(text))}
	if err := from.Put(b.Digest, strings.NewReader(text)); err != nil {
		t.Fatal(err)
	}
	for name, source := range map[string]func(i int) net.IP{
		"a neighbour":                     func(int) net.IP { return net.IPv4(127, 0, 1, 1) },
		"a neighbour with many addresses": func(i int) net.IP { return net.IPv4(127, 0, 1, byte(i)) },
		"another machine of the cluster":  func(int) net.IP { return net.IPv4(127, 0, 0, 2) },
	} {
		t.Run(name, func(t *testing.T) {
			keys, at := serving(t, false, from)
			for i := range 250 {
				conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: source(i)}}).Dial("tcp", at.String())
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
			}
			for range 2 * connectionsPerPeer { // a connection that has ended no longer counts
				if err := Fetch(t.Context(), FetchRequest{keys, at, []node.Blob{b}}, blob.Store{Dir: t.TempDir()}); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}
