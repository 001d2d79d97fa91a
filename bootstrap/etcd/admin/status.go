// Package admin implements the subcommands of "slipway etcd" that inspect and maintain its members.
package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/diagnose"
	"github.com/slipway/slipway/internal/check/gauge"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// StatusOptions selects the optional, slower checks of [Status].
type StatusOptions struct {
	Disks bool // measure the latency of the members' disks
	Data  bool // compare the members' data by hash; each member reads its whole database
}

// maxLag is how many Raft entries a member may be behind before etcd rejects writes.
// https://github.com/etcd-io/etcd/blob/v3.6.0/server/etcdserver/v3_server.go (maxGapBetweenApplyAndCommitIndex)
const maxLag = 5000

// Status reports the state of etcd's members and changes nothing. It works without quorum. It returns an error only if
// no member can be asked; a problem of one member is part of the result.
func Status(ctx context.Context, via *reach.Reach, opts StatusOptions) (*status.Etcd, error) {
	var q *quorum.Members
	err := via.RunStage("members", func(event.Sink) (err error) {
		q, err = quorum.Open(ctx, via)
		return err
	})
	if err != nil {
		return nil, err
	}
	return Report(ctx, via, q, opts), ctx.Err()
}

// Report returns the state and the problems of the members in q, which were just observed. slipway status uses it, too.
func Report(ctx context.Context, via *reach.Reach, q *quorum.Members, opts StatusOptions) *status.Etcd {
	s := &status.Etcd{Cluster: via.Cluster.Name, Time: time.Now()}
	is := q.Majority()
	s.Voters, s.Voting, s.Quorum, s.Tolerates = is.Voters, is.Voting, is.Quorum, is.Tolerates
	if q.From != nil {
		s.KnownFrom, s.ID = q.From.NodeName(), fmt.Sprintf("%x", q.From.Seen.ClusterID)
	}
	for _, e := range q.All {
		s.Members = append(s.Members, statusOf(q, e))
	}
	if opts.Disks {
		_ = via.RunStage("disks", func(event.Sink) error { measureDisks(ctx, q, s); return nil })
	}
	if opts.Data {
		_ = via.RunStage("data", func(event.Sink) error { compareData(ctx, q, s); return nil })
	}
	unread := fillAlarms(ctx, q, s)
	findProblems(via, q, s)
	if unread != nil {
		s.Problems = append(s.Problems, check.Problem{What: "etcd's alarms cannot be read", Evidence: []string{unread.Error()}})
	}
	s.Health = diagnose.Etcd(s.Problems)
	return s
}

// statusOf converts the member for output.
func statusOf(q *quorum.Members, e *quorum.Member) status.EtcdMember {
	out := status.EtcdMember{Name: e.NodeName(), Peer: e.Peer, Client: e.Client, Learner: e.Learner, Answers: e.Answers(),
		Healthy: e.Healthy()}
	if e.Machine != nil {
		out.Node = e.Machine.Node.Name
	}
	if e.ID != 0 {
		out.ID = fmt.Sprintf("%x", e.ID)
	}
	if e.Err != nil {
		out.Error = e.Err.Error()
	}
	if !e.Answers() {
		return out
	}
	s := e.Seen
	out.Leader, out.Version, out.Storage, out.Term, out.Index, out.Revision = e.Leads(), s.Version, s.Storage, s.RaftTerm, s.RaftIndex, s.Revision
	out.DBBytes, out.InUse, out.Quota = s.DBSize, s.DBSizeInUse, s.Quota
	if s.DBSize > 0 {
		out.Free = 1 - float64(s.DBSizeInUse)/float64(s.DBSize)
	}
	if s.Quota > 0 {
		out.Used = float64(s.DBSize) / float64(s.Quota)
	}
	if l := q.Leader(); l != nil && l.Seen.RaftIndex > s.Applied { // they were asked at the same time, but not quite
		out.Lag = l.Seen.RaftIndex - s.Applied
	}
	return out
}

// measureDisks fills in how long the members' disk writes take. etcd tells this only on the machine's loopback address,
// so only reached machines can be asked.
func measureDisks(ctx context.Context, q *quorum.Members, s *status.Etcd) {
	var wg sync.WaitGroup
	for i, e := range q.All {
		if e.Machine == nil || e.Machine.Host == nil || !e.Answers() {
			continue
		}
		wg.Go(func() {
			defer exit.OnPanic()
			if l, err := etcd.FetchMetrics(ctx, layout.Loopback(layout.EtcdMetricsPort), e.Machine.Host.Dial); err == nil {
				fsync, commit := l.Fsync.Seconds(), l.Commit.Seconds()
				s.Members[i].Fsync, s.Members[i].Commit = &fsync, &commit
			} else {
				s.Members[i].Error = cmp.Or(s.Members[i].Error, err.Error())
			}
		})
	}
	wg.Wait()
}

// fillAlarms fills in each member's alarms. Without quorum these are only the alarms that members remember.
func fillAlarms(ctx context.Context, q *quorum.Members, s *status.Etcd) error {
	alarms, err := readAlarms(ctx, q)
	for i, e := range q.All {
		for _, a := range alarms {
			if a.Member == e.ID {
				s.Members[i].Alarms = append(s.Members[i].Alarms, a.Kind)
			}
		}
	}
	return err
}

// findProblems adds the problems that need a human, the gravest first.
func findProblems(via *reach.Reach, q *quorum.Members, s *status.Etcd) {
	add := func(name, advice, what string, args ...any) {
		s.Problems = append(s.Problems, check.Problem{Topic: check.TopicEtcdMember, Node: name, What: fmt.Sprintf(what, args...), Remedy: advice})
	}
	if len(q.HealthyVoters()) == 0 { // one that reads through its leader proves a quorum, even if the others are out of reach
		s.Problems = append(s.Problems, check.Problem{Topic: check.TopicQuorum,
			What:   q.DescribeLoss() + "; it takes no writes, and the API servers do not answer",
			Remedy: q.LostRemedy("`slipway etcd recover` continues from the data that is left")})
	}
	versions := map[string][]string{}
	for i, e := range q.All {
		m, name := s.Members[i], e.NodeName()
		var facts node.Facts // only slipway status has gathered them
		if e.Machine != nil {
			facts = e.Machine.Facts
		}
		switch {
		case facts.Layout.EtcdUnbound:
			add(name, layout.BindEtcdRemedy, "%s", layout.EtcdUnbound)
		case facts.EtcdData == node.EtcdDataMissing:
			add(name, "`slipway plan` says what to do if it is lost", "its etcd data is missing: is the disk mounted that belongs at %s?", layout.Etcd)
		case e.ID == 0 && q.From != nil:
			add(name, via.Remedies().NoMember(name, q.HasQuorum()), "declared as a control plane, and no member of etcd: %v", e.Err)
		case e.Err != nil && e.Machine != nil && e.Machine.ConnectErr != nil:
			add(name, unhealthyRemedy(via, q, e), "%v", e.Machine.ConnectErr)
		case e.Err != nil:
			add(name, unhealthyRemedy(via, q, e), "%v", e.Err)
		case e.Learner:
			add(name, via.Remedies().FinishJoin(name), "a learner, which has no vote: a join that has not finished")
		}
		if hasLeftFile(via, e) {
			add(name, removesFormer, "a member at %s, where no control plane is declared", e.Peer)
		} else if e.ID != 0 && e.Machine == nil {
			add(name, via.Remedies().UnknownMember(commandLineName(e)), "a member at %s, where no control plane is declared", e.Peer)
		}
		for _, kind := range m.Alarms { // an alarm stays when its member stops
			add(name, alarmRemedy(kind), "alarm %s", kind)
		}
		if !e.Answers() {
			continue
		}
		versions[e.Seen.Version] = append(versions[e.Seen.Version], name)
		if q.From != nil && e.Seen.ClusterID != q.From.Seen.ClusterID {
			add(name, "it was begun anew beside the cluster: take it away before it is taken for a member",
				"its etcd is another cluster's: %x", e.Seen.ClusterID)
		}
		if m.Lag > maxLag {
			add(name, "a slow disk, or a slow way to the others: compare the figures of its disk",
				"%d entries behind the leader", m.Lag)
		}
		p, full := gauge.Judge(node.Gauge{Kind: node.EtcdQuota, Used: m.DBBytes, Total: m.Quota})
		if full && !slices.Contains(m.Alarms, nospace) {
			add(name, p.Remedy, "%s", p.Message())
		}
	}
	if len(versions) > 1 && via.LocalNode == "" { // by hand, they differ until the last machine is upgraded
		var parts []string
		for v, names := range versions {
			parts = append(parts, v+" on "+strings.Join(names, ", "))
		}
		slices.Sort(parts)
		add("", "`slipway apply` brings all to the bundle's", "members are of different versions: %s",
			strings.Join(parts, "; "))
	}
	if c := s.Compared; c != nil && !c.Agree && c.Why == "" {
		add("", remedy.ReplaceCorrupt, "members hold different data at revision %d: %s", c.Revision, describeHashes(s))
	}
}

// commandLineName returns the name of the member for the command line.
func commandLineName(e *quorum.Member) string {
	if e.Machine != nil || e.Name != "" {
		return sanitize.ShellWord(e.NodeName())
	}
	return fmt.Sprintf("%x", e.ID)
}

// removesFormer is the remedy for a member for which [hasLeftFile] holds.
const removesFormer = "it has left the cluster file: `slipway apply` removes it"

// hasLeftFile reports whether e is the member of a control plane that is no longer declared, and that an apply can remove.
func hasLeftFile(via *reach.Reach, e *quorum.Member) bool {
	former, _ := via.UndeclaredNodes()
	return slices.ContainsFunc(former, func(n config.Node) bool { return components.PeerURL(n) == e.Peer && via.Reaches(n) })
}

// unhealthyRemedy returns what the user should do about an unhealthy member. It suggests a removal only if etcd has a
// quorum.
func unhealthyRemedy(via *reach.Reach, q *quorum.Members, e *quorum.Member) string {
	if hasLeftFile(via, e) {
		return removesFormer
	}
	if isOutOfReach(via, e) && q.HasQuorum() {
		return remedy.LossByHand(e.NodeName(), true)
	}
	look := "/var/log/pods/kube-system_etcd-* on the machine shows why"
	if e.Machine != nil {
		look += via.Remedies().StartMember()
	}
	switch {
	case q.HasQuorum():
		return look + "; if it is gone for good, `slipway etcd remove " + commandLineName(e) + "`"
	case e.Answers():
		return ""
	}
	return look
}

// describeHashes lists each member with the hash of its data.
func describeHashes(s *status.Etcd) string {
	var parts []string
	for _, m := range s.Members {
		if m.Hash != "" {
			parts = append(parts, m.Name+" "+m.Hash)
		}
	}
	return strings.Join(parts, ", ")
}

// compareTries is how often the comparison is tried. The API servers compact etcd every five minutes, and a compaction
// during the comparison changes the hashes.
const compareTries = 3

// compareData compares the members' data at the newest revision that all of them have, and writes the result to s.
func compareData(ctx context.Context, q *quorum.Members, s *status.Etcd) {
	var asked []int // learners do not answer this
	for i, e := range q.All {
		if e.Answers() && !e.Learner && e.ID != 0 {
			asked = append(asked, i)
		}
	}
	s.Compared = &status.DataComparison{Members: len(asked)}
	if len(asked) < 2 {
		s.Compared.Why = "there are no two members that answer"
		return
	}
	for try := range compareTries {
		if try > 0 {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Second):
			}
		}
		revision, err := commonRevision(ctx, q, asked)
		if err != nil {
			s.Compared.Why = err.Error()
			continue
		}
		hashes, err := hashesAt(ctx, q, asked, revision)
		if err != nil {
			s.Compared.Why = err.Error()
			continue
		}
		recordHashes(s, asked, hashes)
		return
	}
}

// commonRevision returns the newest revision that all asked members have.
func commonRevision(ctx context.Context, q *quorum.Members, asked []int) (least int64, err error) {
	for _, i := range asked {
		seen, err := q.All[i].Conn.Status(ctx)
		if err != nil {
			return 0, err
		}
		if least == 0 || seen.Revision < least {
			least = seen.Revision
		}
	}
	return least, nil
}

// hashesAt asks all members for their hash at the same time. It returns an error if the hashes cannot be compared.
func hashesAt(ctx context.Context, q *quorum.Members, asked []int, revision int64) ([]etcd.Hash, error) {
	hashes, failures := make([]etcd.Hash, len(asked)), make([]error, len(asked))
	var wg sync.WaitGroup
	for at, i := range asked {
		wg.Go(func() {
			defer exit.OnPanic()
			hashes[at], failures[at] = q.All[i].Conn.HashKV(ctx, revision)
		})
	}
	wg.Wait()
	if err := errors.Join(failures...); err != nil {
		return nil, err
	}
	for _, h := range hashes[1:] {
		if !h.Comparable(hashes[0]) {
			return nil, fmt.Errorf("members are compacted at different revisions, %d and %d", hashes[0].Compacted,
				h.Compacted)
		}
	}
	return hashes, nil
}

// recordHashes writes the members' hashes into s, and whether they are equal. The hashes must be comparable.
func recordHashes(s *status.Etcd, asked []int, hashes []etcd.Hash) {
	s.Compared = &status.DataComparison{Revision: hashes[0].Revision, Members: len(asked), Agree: true}
	for at, i := range asked {
		s.Members[i].Hash = hashes[at].String()
		s.Compared.Agree = s.Compared.Agree && hashes[at].Sum == hashes[0].Sum
	}
	if s.Compared.Agree {
		s.Compared.Hash = hashes[0].String()
	}
}
