package quorum

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/backup/recoveryplan"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/statedir"
)

// This file observes the control planes of an etcd without a leader. Package recoveryplan judges the result.

// lookThoroughly returns the view from which to tell whether etcd has lost its quorum. It is empty if etcd has a leader, or
// if its voters are unknown. It changes nothing, and examines the data of the members that do not run: see
// [ExplainUnusable]. If none runs, the list of members comes from that data.
func lookThoroughly(ctx context.Context, via *reach.Reach, givenUp []string) (v recoveryplan.View, err error) {
	members, answers := findLeaderlessMembers(ctx, via)
	if !answers && !isMoving(via) {
		if members, err = storedMembers(ctx, via); err != nil {
			return v, err
		}
	}
	machines, voters, err := machinesOf(via, members)
	if err == nil && len(members) == 0 && !answers {
		voters, err = findLastHolders(ctx, via)
	}
	if err != nil || len(voters) == 0 {
		return v, err
	}
	endpointServes, err := lookForLife(ctx, via, machines)
	if err != nil {
		return v, err
	}
	if len(members) == 0 && slices.ContainsFunc(voters, func(m *reach.Machine) bool { return m.Host == nil && m.Probe(ctx).Runs() }) {
		return v, nil // it may be the only voter
	}
	why := map[*reach.Machine]string{}
	for _, m := range machines {
		if m.Host == nil {
			continue
		}
		if slices.Contains(voters, m) {
			if why[m], err = ExplainUnusable(ctx, via, m, givenUp); err == nil && why[m] == "" {
				continue
			}
		}
		if err == nil && m.Facts.Hostname == "" { // the facts tell whether a disk is missing
			err = m.GatherFacts(ctx)
		}
		if err != nil {
			return v, exit.OnNode(m.Node.Name, err)
		}
	}
	v = See(ctx, via, machines)
	v.EndpointServes = endpointServes
	if len(members) == 0 && v.Survivor == "" && isMoving(via) {
		v.MovedData = withHighestRevision(voters)
	}
	for i, m := range machines {
		p := &v.Planes[i]
		p.Votes = slices.Contains(voters, m)
		p.IsAhead = p.Votes && p.Life.Runs() && !via.Reaches(m.Node) && IsAhead(ctx, via, m)
		if m.Host != nil {
			member, _ := FindMember(members, m.Node)
			p.Unfit, p.Learns = why[m], member.Learner && member.Client != "" && via.Cluster.Declares(p.Name)
		}
	}
	return v, nil
}

// See returns a view with one plane for each of machines, in their order. It probes those that are not connected, and
// takes the rest from the facts and the state. It does not ask etcd, so no plane votes.
func See(ctx context.Context, via *reach.Reach, machines []*reach.Machine) recoveryplan.View {
	state := via.Dir.State()
	v := recoveryplan.View{Remedies: via.Remedies(), Survivor: survivorOf(state), Snapshot: findSafetySnapshot(via),
		IsCopy: node.IsCopyID(via.Certs.ClusterID()), State: state, Kubernetes: via.Cluster.Kubernetes,
		IsFileAway: state.Unfinished.Restore.IsFileAway()}
	for _, m := range machines {
		isDeclared := slices.ContainsFunc(via.Cluster.Nodes, func(n config.Node) bool {
			return n.Name == m.Node.Name && n.Address == m.Node.Address
		})
		p := recoveryplan.Plane{Name: m.Node.Name, Declared: isDeclared, Connected: m.Host != nil}
		if m.Host == nil {
			p.Life = m.Probe(ctx)
			if key, is := errors.AsType[*host.HostKeyError](m.ConnectErr); is && !p.Life.Runs() {
				p.NewKey = key.Advice()
			}
		} else {
			p.InCluster = m.Facts.Cluster == via.Certs.ClusterID()
			p.IsEmpty = m.Facts.Hostname != "" && (m.Facts.EtcdData == node.NoEtcdData || m.Facts.EtcdData == node.EtcdDataAside)
			p.DataMissing = p.InCluster && m.Facts.EtcdData == node.EtcdDataMissing
			source := layout.DataSource(via.Cluster.DataDir(m.Node), layout.Etcd)
			if m.Facts.Cluster == "" && slices.Contains(m.Facts.Layout.ForeignData, source) {
				p.OldData = source
			}
		}
		v.Planes = append(v.Planes, p)
	}
	return v
}

// RestoreRemedy returns the way on for a cluster that has no usable data left. died are connected machines that have
// stopped answering since.
func RestoreRemedy(ctx context.Context, via *reach.Reach, died ...*reach.Machine) string {
	machines := via.AllControlPlanes()
	v := See(ctx, via, machines)
	for i, m := range machines {
		if slices.Contains(died, m) {
			v.Planes[i] = recoveryplan.Plane{Name: m.Node.Name, Declared: v.Planes[i].Declared}
		}
	}
	return v.RestoreRemedy()
}

// survivorOf returns the control plane from whose data an unfinished recovery or move continues, or "".
func survivorOf(s *statedir.State) string {
	if r := s.Unfinished.Recovery; r != nil {
		return r.Survivor
	}
	return s.Unfinished.Rebuild.Survivor
}

// machinesOf returns the declared and former control planes, and a new, unconnected machine for each other one of members
// and of an unfinished recovery. voters are those of them whose member votes.
func machinesOf(via *reach.Reach, members []etcd.Member) (all, voters []*reach.Machine, err error) {
	nodes, err := MemberNodes(members)
	if r := via.Dir.State().Unfinished.Recovery; r != nil && len(members) == 0 {
		nodes, err = r.OtherNodes()
	}
	all = via.AllControlPlanes()
	for i, n := range nodes {
		m := MachineOf(via, n)
		if m == nil || slices.Contains(voters, m) {
			m = via.NewMachine(n)
			all = append(all, m)
		}
		if len(members) > 0 && !members[i].Learner {
			voters = append(voters, m)
		}
	}
	return all, voters, err
}

// findLastHolders returns the control planes that may have the only data, although the command cannot use it. They
// count as the voters while nothing lists the members. That is the survivor of an unfinished recovery or move; all voters
// if a move has chosen none yet; or else the unconnected ones if no other has usable data.
func findLastHolders(ctx context.Context, via *reach.Reach) ([]*reach.Machine, error) {
	state, reached := via.Dir.State(), Reached(via)
	if survivor := survivorOf(state); survivor != "" {
		return slices.DeleteFunc(via.AllControlPlanes(), func(m *reach.Machine) bool {
			return m.Node.Name != survivor || (slices.Contains(reached, m) && !isDamaged(m))
		}), nil
	}
	if isMoving(via) {
		if voters, err := findMovedVoters(ctx, via); len(voters) > 0 || err != nil {
			return voters, err
		}
	}
	holders := slices.DeleteFunc(via.ControlPlanes(), func(m *reach.Machine) bool { return m.Host != nil })
	if len(holders) == 0 || len(reached) == 0 || !state.HasServed() || state.Unfinished.Restore != nil {
		return nil, nil
	}
	for _, m := range reached {
		if isDamaged(m) {
			holders = append(holders, m)
		} else if has, err := reach.HasEtcdData(ctx, m); has || err != nil {
			return nil, exit.OnNode(m.Node.Name, err)
		}
	}
	return holders, nil
}

// findMovedVoters returns the control planes whose names vote in the latest data. There are none if all control planes
// are connected: the apply then judges their data.
func findMovedVoters(ctx context.Context, via *reach.Reach) ([]*reach.Machine, error) {
	isAway := func(m *reach.Machine) bool { return m.Host == nil }
	if via.Dir.State().Unfinished.Restore != nil || !slices.ContainsFunc(via.AllControlPlanes(), isAway) {
		return nil, nil
	}
	members, err := storedMembers(ctx, via)
	return slices.DeleteFunc(via.AllControlPlanes(), func(m *reach.Machine) bool {
		return !slices.ContainsFunc(members, func(e etcd.Member) bool { return e.Name == m.Node.Name && !e.Learner })
	}), err
}

// withHighestRevision names the one of machines whose data [reach.Machine.CheckData] has found usable and newest, or returns "".
func withHighestRevision(machines []*reach.Machine) (name string) {
	var highest int64
	for _, m := range machines {
		if m.DataCheck != nil && !isDamaged(m) && m.DataCheck.Revision > highest {
			name, highest = m.Node.Name, m.DataCheck.Revision
		}
	}
	return name
}

// isDamaged reports whether [reach.Machine.CheckData] has found that etcd cannot start from the data on m.
func isDamaged(m *reach.Machine) bool { return m.DataCheck != nil && m.DataCheck.Broken != "" }

// lookForLife probes the machines that have no connection. If there are any, it also reports whether an API server is ready
// at the endpoint. Both wait for dead machines, so they run at once.
func lookForLife(ctx context.Context, via *reach.Reach, machines []*reach.Machine) (endpointServes bool, err error) {
	if !slices.ContainsFunc(machines, func(m *reach.Machine) bool { return m.Host == nil }) {
		return false, nil
	}
	askEndpoint := wait.Start(func() string { return via.ServingEndpoint(ctx) })
	err = ProbeUnreached(ctx, machines)
	return askEndpoint() != "", err
}

// findSafetySnapshot returns the path of the newest snapshot that a recovery, an upgrade or a change of the members has
// saved since the last apply that succeeded, or "". Package snapshots names these files.
func findSafetySnapshot(via *reach.Reach) string {
	if via.Dir == nil {
		return ""
	}
	state := via.Dir.State()
	if r := state.Unfinished.Recovery; r != nil && safefile.Exists(r.Snapshot) {
		return r.Snapshot
	}
	dir := filepath.Join(via.Dir.Path(), "snapshots")
	files, _ := os.ReadDir(dir) // without any, the operator chooses a backup
	for _, file := range slices.Backward(files) {
		stamp, kind, _ := strings.Cut(file.Name(), "-before-")
		taken, err := time.Parse("20060102T150405Z", stamp)
		if err == nil && !taken.Before(state.Served) && (kind == "recover.slipway" || kind == "members.slipway") {
			return filepath.Join(dir, file.Name())
		}
	}
	if c := state.VersionChange(); c.Unfinished() && !c.Back && safefile.Exists(c.Snapshot) {
		return c.Snapshot
	}
	return ""
}

// IsAhead reports whether the member on other answers with a higher revision than the data of a connected control plane has.
func IsAhead(ctx context.Context, via *reach.Reach, other *reach.Machine) bool {
	client, err := other.Etcd()
	if err != nil {
		return false
	}
	defer client.Close()
	theirs, err := client.Status(ctx)
	return err == nil && slices.ContainsFunc(Reached(via), func(m *reach.Machine) bool {
		own, err := agent.Ask(ctx, m.Agent, call.CheckEtcd, call.None{})
		return err == nil && own.Untried == "" && own.Revision < theirs.Revision
	})
}
