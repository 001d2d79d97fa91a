package recovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// checkAllData examines the etcd data on all control planes of the cluster that answer, except the named one.
func checkAllData(ctx context.Context, f *fleet.Fleet, but string) error {
	return fleet.ForEach(reachedMembers(f), func(m *fleet.Machine) error {
		if m.Node.Name == but {
			return nil
		}
		_, err := quorum.CheckData(ctx, m)
		return err
	})
}

// chooseSurvivor plans the recovery from the member with the latest data, or from the one named by from. left names the
// members that can start; all must have been checked.
func chooseSurvivor(f *fleet.Fleet, left []string, from string) (*journal.Recovery, error) {
	var members []*fleet.Machine
	for _, m := range f.AllControlPlanes() {
		if !slices.Contains(left, m.Node.Name) || from != "" && from != m.Node.Name {
			continue
		}
		switch s := m.DataCheck; {
		case s.Untried != "" && (from != "" || len(left) == 1):
			return nil, journal.RecoveryError(exit.Failed,
				"the etcd data of "+m.Node.Name+" could not be looked into: "+s.Untried,
				"nothing is done without a copy of it: see to that, and run this again")
		case s.Untried != "":
			return nil, journal.RecoveryError(exit.Failed,
				"whether "+m.Node.Name+" has the latest data cannot be told: "+s.Untried,
				"see to that, or name the survivor with --from; what the others have is moved aside, not deleted")
		case s.HasData && s.Broken == "":
			members = append(members, m)
		}
	}
	if len(members) == 0 {
		return nil, journal.RecoveryError(exit.Failed, "no member on "+cmp.Or(from, "any control plane")+" can start",
			"name one of "+fleet.JoinWithAnd(left)+
				", or leave --from out; slipway restore makes a cluster of a backup where no data is left")
	}
	best := snapshots.WithLatestData(members)
	out := &journal.Recovery{Survivor: best.Node.Name, Revision: best.DataCheck.Revision,
		Written: best.DataCheck.Written, Begun: time.Now().UTC().Truncate(time.Second)}
	if !f.Declares(out.Survivor) {
		return nil, journal.RecoveryError(exit.Failed, out.Survivor+" has the data, and is not in the file",
			"put it back into the file until another has joined")
	}
	out.Reached = highestRevision(f, 0)
	return out, nil
}

// highestRevision returns the highest revision that any checked member has, or before if that is higher.
func highestRevision(f *fleet.Fleet, before int64) int64 {
	for _, m := range f.AllControlPlanes() {
		if m.DataCheck != nil {
			before = max(before, m.DataCheck.Revision)
		}
	}
	return before
}

// describeOthers lists the control planes except the survivor, and says what happens to each.
func describeOthers(
	ctx context.Context, f *fleet.Fleet, absent []*fleet.Machine, survivor string,
) (out []journal.OtherControlPlane) {
	reached := slices.DeleteFunc(f.AllControlPlanes(), func(m *fleet.Machine) bool { return m.Host == nil })
	for _, m := range slices.Concat(reached, absent) {
		if m.Node.Name == survivor {
			continue
		}
		other := journal.OtherControlPlane{Name: m.Node.Name, Address: m.Node.Address.String()}
		switch {
		case m.Host == nil:
			other.Is, other.Silent = m.Probe(ctx).Seen, true
		case m.Facts.Cluster != f.Certs.ClusterID():
			other.Is = "is in no cluster, and stays as it is"
		case m.DataCheck != nil && m.DataCheck.HasData:
			other.Is = describeData(m.DataCheck) + ": its etcd and API server are stopped, and the data moved aside"
		default:
			other.Is = "its etcd and API server are stopped, and what data it has is moved aside"
		}
		out = append(out, other)
	}
	return out
}

// describeData describes the data of a member that does not survive.
func describeData(s *node.EtcdCheck) string {
	said := "its data cannot be read"
	if s.Revision > 0 {
		said = fmt.Sprintf("its data reaches revision %d", s.Revision)
	}
	switch {
	case s.Broken != "":
		said += ", and etcd cannot start from it (" + s.Broken + ")"
	case s.Untried != "":
		said = "its data could not be looked into (" + s.Untried + ")"
	case !s.Written.IsZero():
		said += ", last written to at " + s.Written.Format("2006-01-02 15:04:05 MST")
	}
	return said
}

// guardSurvivorKeys refuses a survivor that has missed a rotation. It would start with the former keys, and its Secrets
// may be encrypted with a retired one. A restore handles both.
func guardSurvivorKeys(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	if f.Certs.Serial() == 0 {
		return nil
	}
	files, err := fleet.ReadFiles(ctx, m, []string{pki.KeyringPath})
	var own *pki.Set
	if text := files[pki.KeyringPath]; text != nil {
		own, err = pki.FromKeyring(text)
	}
	if err != nil {
		return fleet.NodeError(m.Node.Name, fmt.Errorf("read %s: %w", pki.KeyringPath, err))
	}
	if !f.Certs.Supersedes(own) {
		return nil
	}
	return journal.RecoveryError(exit.Failed, m.Node.Name+" has missed a rotation of keys, and would bring the former keys back",
		fmt.Sprintf("restore its data with the new keys: slipway etcd snapshot -f %s, then slipway restore -f %[1]s "+
			"with the file that it names. A backup may be newer than that data", f.Cluster.File))
}
