package fleet

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
)

// rebooting is a [Connector] whose connections break when boot changes.
type rebooting struct {
	Connector
	boot, connections int
}

func (r *rebooting) Host(context.Context, config.Node) (host.Host, error) {
	r.connections++
	return bootHost{machine: r, boot: r.boot}, nil
}

type bootHost struct {
	host.Host
	machine *rebooting
	boot    int
}

func (h bootHost) Dial(context.Context, string, string) (net.Conn, error) {
	if h.boot != h.machine.boot {
		return nil, &host.UnreachableError{Phase: host.PhaseLost}
	}
	return nil, errors.ErrUnsupported
}

func (bootHost) Close() error { return nil }

// The clients that renew the cluster's Lease keep the dialer that they were made with.
func TestDialerSurvivesReboot(t *testing.T) {
	machine := new(rebooting)
	f := &Fleet{Sink: event.Discard, Options: Options{Connector: machine}}
	m := f.NewMachine(config.Node{Name: "cp-1"})
	m.KeepConnected()
	dial := m.dialer()
	reaches := func() bool {
		_, err := dial(t.Context(), "tcp", "10.0.0.11:6443")
		return errors.Is(err, errors.ErrUnsupported)
	}
	for boot := 1; boot <= 2; boot++ {
		if first, second := reaches(), reaches(); !first || !second || machine.connections != boot {
			t.Fatalf("boot %d: the requests have arrived: %t and %t; %d connections", boot, first, second,
				machine.connections)
		}
		if machine.boot++; reaches() {
			t.Fatal("the old connection still works")
		}
	}
	if f.Disconnect(); reaches() {
		t.Error("a closed fleet connects again")
	}
}
