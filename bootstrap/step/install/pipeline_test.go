package install

import (
	"errors"
	"io"
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
)

func TestMachinesGoOnAlone(t *testing.T) {
	f := &fleet.Fleet{Sink: event.Discard}
	machine := func(name string) *fleet.Machine { return f.NewMachine(config.Node{Name: name}) }
	fast, slow, broken, skipped := machine("fast"), machine("slow"), machine("broken"), machine("skipped")
	all, installed := []*fleet.Machine{fast, slow, broken, skipped}, make(chan struct{})
	skipped.Skip(io.EOF)
	first := startStage(f, "payload", all, nil, func(m *fleet.Machine, _ event.Sink) error {
		switch m {
		case slow:
			<-installed
		case broken:
			return io.ErrUnexpectedEOF
		}
		return nil
	})
	second := startStage(f, "machines", all, first, func(m *fleet.Machine, _ event.Sink) error {
		switch m {
		case fast:
			close(installed)
		case broken, skipped:
			t.Errorf("%s goes on", m.Node.Name)
		}
		return nil
	})
	if firstErr, secondErr := first.wait(), second.wait(); !errors.Is(firstErr, io.ErrUnexpectedEOF) || secondErr != nil {
		t.Error(firstErr, secondErr)
	}
}
