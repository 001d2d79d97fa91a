package maintain

import (
	"context"
	"errors"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/distro/kube/bmc"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
)

// powerOnPause is the time between two requests to the BMC of a machine that does not answer. The machine may have been
// shutting down at the first, and the BMC may be starting, too.
const powerOnPause = 15 * time.Second

// dialPause is the time between two attempts to connect. sshd locks out a client that fails too often.
const dialPause = 2 * time.Second

// starter switches one machine on, and connects to it.
type starter struct {
	*fleet.Machine
	boot    string    // its boot ID, once it is up
	dialed  time.Time // when connecting was tried last
	asked   time.Time // when its BMC was asked last
	gaveUp  bool      // its BMC is not asked again: failed logins lock the account
	failure string    // of its BMC, as it was reported
}

// connect switches the machine on and connects to it. Both attempts are rate limited. It returns an error unless the
// machine is connected and belongs to the cluster. Callers retry a refused login: a booting machine refuses some.
func (s *starter) connect(ctx context.Context, f *fleet.Fleet, sink event.Sink) error {
	if s.boot == "" {
		s.powerOn(ctx, f, sink)
	}
	if s.Host == nil && time.Since(s.dialed) >= dialPause {
		reach(ctx, s.Machine)
		s.dialed = time.Now()
	}
	return requireMember(f, s.Machine)
}

// checkUp returns nil if the machine answers, and is not shutting down. It needs a connection.
func (s *starter) checkUp(ctx context.Context) error {
	s.boot = ""
	status, err := s.Agent.MaintenanceStatus(ctx, node.MaintenanceRequest{})
	if err == nil && status.ShuttingDown {
		err = errShuttingDown
	}
	if err == nil {
		s.boot = status.Boot
	}
	return err
}

// hasBMC reports whether m has a BMC. Those in the file of a restored copy belong to the original's machines.
func hasBMC(f *fleet.Fleet, m *fleet.Machine) bool {
	return m.Node.BMC != nil && (f.Certs == nil || !node.IsCopyID(f.Certs.ClusterID()))
}

// powerOn asks the machine's BMC to switch it on, at most once per [powerOnPause]. A failure is only a warning, because
// somebody may switch it on by hand.
func (s *starter) powerOn(ctx context.Context, f *fleet.Fleet, sink event.Sink) {
	if !hasBMC(f, s.Machine) || s.gaveUp || time.Since(s.asked) < powerOnPause {
		return
	}
	s.asked = time.Now()
	b, err := fleet.ReadBMCLogin(s.Node)
	if err == nil {
		err = b.Switch(ctx, bmc.On)
	}
	if e, is := errors.AsType[*bmc.Error](err); is && e.Reason == bmc.LoginRefused {
		s.gaveUp = true
	}
	if err != nil && ctx.Err() == nil && err.Error() != s.failure {
		s.failure = err.Error()
		fleet.Warn(event.On(sink, s.Node.Name, ""), "its BMC has not switched it on: "+s.failure)
	}
}
