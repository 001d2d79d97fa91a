package recovery

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
)

// byHand is the [mode] of a recovery on the last control plane of a cluster made by hand. That machine can neither
// inspect nor stop the others, so the user must confirm that they are dead.
type byHand struct{}

// plan chooses this machine as the survivor, and then checks that all other control planes are gone.
func (byHand) plan(ctx context.Context, f *fleet.Fleet, kept *journal.Recovery, opts Options) (*journal.Recovery, error) {
	p, err := findSurvivor(ctx, f, kept, opts)
	if err != nil {
		return nil, err
	}
	return p, guardOthersGone(ctx, f, p, opts.Gone)
}

// guardStillGone probes the ports of the other control planes once more.
func (byHand) guardStillGone(ctx context.Context, f *fleet.Fleet, p *journal.Recovery) error {
	return guardOthersGone(ctx, f, p, p.GivenUp)
}

// connect connects to this machine. It finds the other control planes in kept or in etcd's list of members, because
// the cluster file on this machine may be older than both.
func (byHand) connect(ctx context.Context, f *fleet.Fleet, kept *journal.Recovery, _ []string) error {
	if err := f.LoadCerts(); err != nil {
		return err
	}
	return f.RunStage("connect", func(event.Sink) error {
		self, err := fleet.ReachLocal(ctx, f)
		if err != nil {
			return err
		}
		if err := self.GatherFacts(ctx); err != nil {
			return err
		}
		others, err := listMemberNodes(ctx, f, self, kept)
		f.DeclareFormer(slices.DeleteFunc(others, func(n config.Node) bool { return n.Address == self.Node.Address }))
		return err
	})
}

// listMemberNodes returns the nodes in the unfinished recovery, or else those of all members that this machine's member
// knows.
func listMemberNodes(
	ctx context.Context, f *fleet.Fleet, self *fleet.Machine, kept *journal.Recovery,
) (out []config.Node, err error) {
	if len(kept.Others) == 0 {
		members, _, err := admin.AskMember(ctx, f, self)
		if err != nil {
			return nil, journal.RecoveryError(exit.Failed, "this machine's member of etcd does not answer: "+err.Error(),
				"start it: systemctl start containerd kubelet")
		}
		return admin.MemberNodes(members)
	}
	for _, o := range kept.Others {
		address, err := netip.ParseAddr(o.Address)
		if err != nil {
			return nil, err
		}
		out = append(out, config.Node{Name: o.Name, Role: config.ControlPlane, Address: address})
	}
	return out, nil
}

// guardOthersGone refuses to recover on this machine while another control plane accepts connections, or is not named
// with --gone.
func guardOthersGone(ctx context.Context, f *fleet.Fleet, p *journal.Recovery, gone []string) error {
	var unsaid []string
	for _, m := range f.Former {
		if port := fleet.ProbeUnreachable(ctx, f, m, slices.Contains(gone, m.Node.Name)); port != 0 {
			return journal.RecoveryError(refusalCode(p.Resumed),
				fmt.Sprintf("%s takes connections at %s, port %d", m.Node.Name, m.Node.Address, port),
				"if it can be mended, mend it: nothing else is needed. If not, switch it off, "+
					"or slipway reset on it, or it would be a second cluster")
		}
		if !slices.Contains(gone, m.Node.Name) {
			unsaid = append(unsaid, m.Node.Name)
		}
	}
	for _, name := range gone {
		if !slices.ContainsFunc(f.Former, func(m *fleet.Machine) bool { return m.Node.Name == name }) {
			return journal.RecoveryError(refusalCode(p.Resumed), "--gone names "+name+", which is no other member of etcd",
				"expected of "+fleet.JoinWithAnd(fleet.Names(f.Former)))
		}
	}
	if len(unsaid) > 0 {
		return journal.RecoveryError(refusalCode(p.Resumed),
			fmt.Sprintf("whether %s are dead or this machine is cut off from them cannot be told from here",
				fleet.JoinWithAnd(unsaid)),
			"where they go on without this machine, they are the cluster. See to it that they are off for good, "+
				"and say so with --gone, for each")
	}
	return nil
}

// refusalCode returns the exit code of a refusal: [exit.Quorum] if a recovery is unfinished.
func refusalCode(unfinished bool) int {
	if unfinished {
		return exit.Quorum
	}
	return exit.Failed
}
