package stopnotice

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

var loopback = netip.MustParseAddr("127.0.0.1")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newKeys(t *testing.T) *pki.Set {
	t.Helper()
	settings := config.PKI{Algorithm: "ecdsa-p256", Lifetime: time.Hour, CALifetime: 48 * time.Hour}
	keys, err := pki.Create(&config.Cluster{PKI: settings}, time.Now())
	must(t, err)
	return keys
}

// controlPlane returns a machine of the cluster "ours", whose record has these notices.
func controlPlane(t *testing.T, keys *pki.Set, notices ...statedir.Notice) machine.Machine {
	t.Helper()
	m := nodetest.New(t)
	state, err := json.Marshal(statedir.State{Notices: notices})
	must(t, err)
	nodetest.Write(t, m, node.RecordFile, fmt.Sprintf(`{"record": {"state": %s}}`, state))
	nodetest.Write(t, m, layout.Home+"/inventory.json", `{"version": 4, "cluster": "ours"}`)
	nodetest.Write(t, m, layout.PKI+"/ca.key", string(keys.CA(pki.KubernetesCA).Key))
	return m
}

func TestWhoStops(t *testing.T) {
	keys := newKeys(t)
	to := func(n pki.StopNotice) statedir.Notice { return statedir.Notice{StopNotice: n, To: loopback} }
	valid := to(keys.StopNotice("ours", 100))
	raised, withheld := valid, valid
	raised.Revision, withheld.MAC = 200, nil
	const notServing = -1
	for name, c := range map[string]struct {
		sent     statedir.Notice
		known    []statedir.Notice
		revision int64
		stops    bool
	}{
		"data from before the restore":     {sent: valid, revision: 99, stops: true},
		"it knows only an earlier restore": {sent: valid, known: []statedir.Notice{to(keys.StopNotice("ours", 50))}, revision: 99, stops: true},
		"a new member at the address":      {sent: valid, revision: 100},
		"a member that is joining":         {sent: valid, revision: notServing},
		"an operator has counted it in":    {sent: valid, known: []statedir.Notice{valid}, revision: 99},
		"a rehearsal":                      {sent: withheld, revision: 99},
		"a notice for a copy":              {sent: to(keys.StopNotice("copy", 100)), revision: 99},
		"other keys":                       {sent: to(newKeys(t).StopNotice("ours", 100)), revision: 99},
		"a changed revision":               {sent: raised, revision: 150},
	} {
		t.Run(name, func(t *testing.T) {
			conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(loopback, 0)))
			must(t, err)
			defer conn.Close()
			address := conn.LocalAddr().(*net.UDPAddr).AddrPort()
			notices, err := (&recorded{m: controlPlane(t, keys, c.sent)}).read()
			must(t, err)
			must(t, send(notices, address.Port()))
			_, err = conn.WriteToUDPAddrPort([]byte("no notice"), address) // it is the first if nothing was sent
			must(t, err)

			m, stopped := controlPlane(t, keys, c.known...), false
			r := receiver{m: m, own: &recorded{m: m}}
			r.revision = func(context.Context, machine.Machine) (int64, error) {
				if c.revision == notServing {
					return 0, errors.New("connection refused")
				}
				return c.revision, nil
			}
			r.stop = func(context.Context, machine.Machine) error {
				stopped = true
				return nil
			}
			must(t, r.receive(t.Context(), conn))
			if stopped != c.stops {
				t.Errorf("stopped is %t, want %t", stopped, c.stops)
			}
		})
	}
}
