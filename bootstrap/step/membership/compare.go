package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// Compare connects to the former control planes, and compares etcd's members with the declared ones: which join,
// which leave, which have moved, and which have lost their data. It adds to entries those that the changes need, and
// changes no machine. It returns an error if etcd has lost its quorum. serves says that an API server has just been ready.
func Compare(ctx context.Context, via *reach.Reach, entries Entries, serves bool) (*Changes, error) {
	c := NoChanges(via, entries)
	return c, c.compare(ctx, serves)
}

func (c *Changes) compare(ctx context.Context, serves bool) error {
	if err := reach.Former(ctx, c.via); err != nil {
		return err
	}
	if c.via.View().IsNew() && len(c.via.Former) > 0 && !c.hasNeverHadQuorum() {
		return c.allReplacedError(ctx)
	}
	if c.via.View().IsNew() {
		return nil
	}
	if !serves {
		if err := quorum.Guard(ctx, c.via); err != nil {
			return err
		}
	}
	client, members, err := votingClient(ctx, c.via)
	if err != nil {
		return c.compareStopped(ctx, err)
	}
	c.Members, c.moved = withDeclaredPeers(c.via, members)
	if err := client.Close(); err != nil {
		return err
	}
	if err := c.followMovedFormer(ctx); err != nil {
		return err
	}
	if err := c.guardUnknownVoters(); err != nil {
		return err
	}
	if err := c.guardMoved(ctx); err != nil {
		return err
	}
	if err := c.findHealthy(ctx); err != nil {
		return err
	}
	if err := c.findJoining(ctx); err != nil {
		return err
	}
	if err := c.keepFirstEntries(ctx); err != nil {
		return err
	}
	c.planEntries()
	return nil
}

// hasNeverHadQuorum reports whether the former control planes cannot have any data, given that the declared ones are blank:
// no apply has ended, none of them runs, and they were too few for a quorum by themselves.
func (c *Changes) hasNeverHadQuorum() bool {
	state := c.via.Dir.State()
	applied := 0
	for _, n := range state.AppliedNodes() {
		if n.Role == config.ControlPlane {
			applied++
		}
	}
	return !state.HasServed() && len(c.StillRunning()) == 0 && 2*len(c.via.Former) <= applied
}

// allReplacedError returns the error about a file that declares none of the cluster's control planes.
func (c *Changes) allReplacedError(ctx context.Context) error {
	running := c.StillRunning()
	switch {
	case len(running) == 0 && !c.via.Dir.State().HasServed():
		return exit.Unfit(sanitize.JoinWithAnd(reach.Names(c.via.Former)), "the first apply has not ended, and no other control plane has got its part",
			"begin again: run `slipway destroy --accept skip-machines`, and then apply. If the cluster had data, "+
				"`slipway backup restore BACKUP --accept replace-original` brings it back")
	case len(running) == 0:
		return noDataError(ctx, c.via)
	}
	return exit.Unfit(running[0].Name,
		"it is out of the file, and no control plane in the file is part of this cluster: all of its data would be left behind",
		remedy.Declare(running[0].Name)+", and run `slipway apply`. Take it out when the others have joined")
}

// followMovedFormer looks for a former control plane that does not answer at the address of its member. A move tells
// etcd the new address first, and records it last.
func (c *Changes) followMovedFormer(ctx context.Context) error {
	var moved []*reach.Machine
	for _, member := range c.Members {
		n, ok := quorum.MemberNode(member.Name, member.Peer)
		i := slices.IndexFunc(c.via.Former, func(m *reach.Machine) bool { return m.Node.Name == n.Name && m.Host == nil })
		if !ok || i < 0 || quorum.MachineOf(c.via, n) != nil {
			continue
		}
		former := c.via.Former[i].Node
		former.Address = n.Address
		c.via.Former[i] = c.via.NewMachine(former)
		moved = append(moved, c.via.Former[i])
	}
	return reach.AndGatherFacts(ctx, c.via, moved)
}

// guardUnknownVoters refuses a voter that neither the file nor the record knows. The load balancers would not know its
// machine either, and two machines would hold the endpoint.
func (c *Changes) guardUnknownVoters() error {
	known := slices.Clone(c.via.Cluster.Nodes)
	for _, m := range c.via.Former {
		known = append(known, m.Node)
	}
	var unknown []error
	for _, member := range c.Members {
		if member.Learner || slices.ContainsFunc(known, func(n config.Node) bool {
			return components.PeerURL(n) == member.Peer
		}) {
			continue
		}
		unknown = append(unknown, exit.Unfit(sanitize.Line(member.Name),
			fmt.Sprintf("it votes in etcd at %s, but neither the cluster file nor the cluster's record knows it",
				sanitize.Line(member.Peer)),
			fmt.Sprintf("update the cluster file, or declare it as a control plane. If it is gone for good: "+
				"`slipway etcd remove %s`", sanitize.ShellWord(cmp.Or(member.Name, fmt.Sprintf("%x", member.ID))))))
	}
	return errors.Join(unknown...)
}

// findHealthy asks all members at the same time whether they vote.
func (c *Changes) findHealthy(ctx context.Context) error {
	var mu sync.Mutex
	healthy := map[string]bool{}
	err := reach.ForEach(c.via.AllControlPlanes(), func(m *reach.Machine) error {
		if m.Host != nil && c.votes(ctx, m) {
			mu.Lock()
			defer mu.Unlock()
			healthy[components.PeerURL(m.Node)] = true
		}
		return ctx.Err()
	})
	c.Healthy = healthy
	return err
}

// votes reports whether m's member votes. A member that leaves without a vote is removed without drain or
// hand-over, so one failed request does not decide that.
func (c *Changes) votes(ctx context.Context, m *reach.Machine) bool {
	if _, member := c.memberOf(m.Node); member && slices.Contains(c.via.Former, m) {
		return wait.ConfirmOutage(ctx, m.CheckEtcdHealthy) == nil
	}
	return m.CheckEtcdHealthy(ctx) == nil
}

// votingClient connects to the first member that votes, and returns the members that it knows. The caller closes the
// client.
func votingClient(ctx context.Context, via *reach.Reach) (*etcd.Client, []etcd.Member, error) {
	var reasons []error
	for _, m := range via.ControlPlanes() {
		if m.Host == nil || m.Facts.Cluster != via.Certs.ClusterID() && !m.FromKubeadm {
			continue
		}
		client, err := m.Etcd()
		if err != nil {
			return nil, nil, err
		}
		if err = client.CheckHealthy(ctx); err == nil {
			var members []etcd.Member
			if members, err = client.Members(ctx); err == nil {
				return client, members, nil
			}
		}
		reasons = append(reasons, exit.OnNode(m.Node.Name, errors.Join(err, client.Close())))
	}
	return nil, nil, fmt.Errorf("no etcd member votes: %w", errors.Join(reasons...))
}

// findJoining finds the declared control planes without a vote, and the reason for each. It skips a voter that has
// never started: the member only has to start.
func (c *Changes) findJoining(ctx context.Context) error {
	c.joining, c.staleData = map[string]string{}, map[string]bool{}
	for _, m := range c.via.ControlPlanes() {
		member, known := c.memberOf(m.Node)
		if known && c.Healthy[member.Peer] {
			if err := c.findHalfJoined(ctx, m); err != nil {
				return err
			}
			continue
		}
		data, err := reach.HasEtcdData(ctx, m)
		if err != nil {
			return exit.OnNode(m.Node.Name, err)
		}
		if known && member.Client == "" && !member.Learner && !data {
			continue
		}
		damage, err := quorum.FindDamage(ctx, c.via, m)
		if err != nil {
			return err
		}
		// A member that has lost only its log leaves a database, which the new member must not start with.
		if m.Facts.EtcdData == node.EtcdDataMissing || known && member.Client != "" && !data {
			c.staleData[m.Node.Name] = true
		}
		switch {
		case known && m.Facts.EtcdData == node.EtcdDataForeign: // the operator has said that its own is lost
			c.lostData, c.staleData[m.Node.Name] = append(c.lostData, member), true
			c.joining[m.Node.Name] = "anew, since its member has lost its data; what is there is moved aside"
		case known && damage != "":
			c.lostData, c.staleData[m.Node.Name] = append(c.lostData, member), true
			c.joining[m.Node.Name] = "anew, since its data is damaged (" + damage + "); that data is moved aside"
		case !known && data:
			c.staleData[m.Node.Name] = true
			c.joining[m.Node.Name] = "anew, since its member was removed; the data that it had is moved aside"
		case !known:
			c.joining[m.Node.Name] = "as a learner"
		case member.Learner && member.Client != "" && !data:
			c.lostData = append(c.lostData, member)
			c.joining[m.Node.Name] = "anew, since the learner that it was has lost its data"
		case member.Learner:
			c.joining[m.Node.Name] = "as the learner that it is"
		case !data:
			c.lostData = append(c.lostData, member)
			c.joining[m.Node.Name] = "anew, since its member has lost its data"
		}
	}
	return nil
}

// findHalfJoined adds m to the control planes that join if an interrupted run has started only its member: see
// [Changes.VoteSteps]. One with a controller manager lacks its API server only because a takeover has stopped that.
func (c *Changes) findHalfJoined(ctx context.Context, m *reach.Machine) error {
	for _, path := range []string{layout.APIServerManifest, layout.ControllerManifest, node.LastStateFile} {
		files, err := reach.ReadFiles(ctx, m, []string{path})
		if err != nil || len(files) > 0 {
			return exit.OnNode(m.Node.Name, err)
		}
	}
	c.joining[m.Node.Name] = asVoter
	return nil
}

// asVoter is how a control plane joins whose member votes already.
const asVoter = "with the member that it has"

// PlanMembers adds the changes of etcd's members to p, step by step, and a warning if fault tolerance goes down.
func (c *Changes) PlanMembers(p *plan.Plan) {
	if c.Members == nil || !c.needed() {
		return
	}
	steps := c.order(c.via.ControlPlanes())
	for _, s := range steps {
		if s.tolerates < 0 {
			p.Warnings = append(p.Warnings,
				s.machine.Node.Name+": it cannot leave as things are, "+
					"since the other voters that answer are no majority; they are repaired first")
		}
		p.Members = append(p.Members,
			plan.Member{Node: s.machine.Node.Name, Does: s.does, Voters: s.voters, Tolerates: s.tolerates})
	}
	p.Warnings = append(p.Warnings, c.warnings(steps)...)
}

// guardNewcomers refuses new control planes in an unfinished first apply while no member votes, for the reason why.
// They would start without a snapshot and without being members. A machine is not new if it was applied before, or if
// the others name it as an initial member.
func guardNewcomers(ctx context.Context, via *reach.Reach, why error) error {
	applied := via.Dir.State().AppliedNodes()
	newcomers := slices.DeleteFunc(via.ControlPlanes(), func(m *reach.Machine) bool {
		return m.Facts.Cluster != "" || slices.ContainsFunc(applied, func(n config.Node) bool {
			return n.Name == m.Node.Name
		})
	})
	if len(newcomers) == 0 || !via.View().HasServed() {
		return nil
	}
	var initial []string
	for _, m := range via.ControlPlanes() {
		entry, there, err := ReadEntry(ctx, via, m)
		if err != nil {
			return exit.OnNode(m.Node.Name, err)
		}
		if there {
			initial = append(initial, strings.Split(entry.Initial, ",")...)
		}
	}
	newcomers = slices.DeleteFunc(newcomers, func(m *reach.Machine) bool {
		return slices.Contains(initial, m.Node.Name+"="+components.PeerURL(m.Node))
	})
	if len(newcomers) == 0 || len(initial)+len(applied) == 0 { // nothing tells who the members are
		return nil
	}
	return exit.Unfit(sanitize.JoinWithAnd(reach.Names(newcomers)), "no control plane can join now: "+why.Error(),
		"if the others run, check port 2380 between them. "+
			"Otherwise take the new control planes out of the file and apply, which starts the others; then put them back")
}
