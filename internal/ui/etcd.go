package ui

import (
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/ui/look"
)

// Thresholds at which etcd's disk latency, unused database space and quota use are highlighted. For the latencies, see
// https://etcd.io/docs/v3.6/op-guide/hardware/#disks
const (
	slowSync   = 10 * time.Millisecond
	tooSlow    = 50 * time.Millisecond
	muchFree   = 0.5
	fullEnough = 0.8
)

// Etcd prints the Raft state, storage and problems of etcd's members as tables, or as JSON.
func (o *Output) Etcd(report *status.Etcd) error {
	e := new(*report)
	e.Problems = o.problems(e.Problems)
	return o.Value(e, func(w io.Writer) error {
		s := etcdText{o.out.Look}
		parts := []string{s.head(e), s.raftTable(e), s.storageTable(e)}
		if len(e.Problems) > 0 {
			parts = append(parts, problemList(o.out, e.Problems))
		}
		_, err := io.WriteString(w, strings.Join(parts, "\n"))
		return err
	})
}

// etcdText is what is known of etcd as text.
type etcdText struct{ look.Look }

// head is etcd in one line.
func (s etcdText) head(e *status.Etcd) string {
	verdict := health(s.Look, e.Health, "no quorum")
	about := []string{fmt.Sprintf("%d of %d vote, %d must", e.Voting, e.Voters, e.Quorum), fmt.Sprintf("%d may fail", e.Tolerates)}
	if !e.HasQuorum() {
		about = []string{fmt.Sprintf("%d of %d answer, %d must", answering(e), e.Voters, e.Quorum)}
	}
	switch c := e.Compared; {
	case c == nil:
	case c.Why != "":
		about = append(about, "data not compared: "+look.Clean(c.Why))
	case c.Agree:
		about = append(about, fmt.Sprintf("data equal on %s at revision %d", look.Plural(c.Members, "member"), c.Revision))
	default:
		about = append(about, "data differs")
	}
	switch e.KnownFrom {
	case "":
		about = append(about, "no member answers: these are the declared ones")
	default:
		if !e.HasQuorum() {
			about = append(about, "as "+look.Clean(e.KnownFrom)+" knows it")
		}
	}
	return fmt.Sprintf("%s  %s  %s\n", s.Bold.Render("etcd of "+look.Clean(e.Cluster)), verdict, s.Dim.Render(strings.Join(about, " "+s.Dot+" ")))
}

// answering counts the voters that would vote if there were enough of them.
func answering(e *status.Etcd) (n int) {
	for _, m := range e.Members {
		if m.Answers && !m.Learner && m.ID != "" {
			n++
		}
	}
	return n
}

func (s etcdText) role(m status.EtcdMember) string {
	switch {
	case m.ID == "":
		return s.Dim.Render("none")
	case m.Leader:
		return s.Accent.Render("leader")
	case m.Learner:
		return s.Warn.Render("learner")
	}
	return "voter"
}

func (s etcdText) mark(good bool) string {
	if good {
		return s.Good.Render(s.OK)
	}
	return s.Bad.Render(s.Fail)
}

// peerHost returns the host of m's peer URL, or "".
func peerHost(m status.EtcdMember) string {
	u, err := url.Parse(m.Peer)
	if err != nil {
		return ""
	}
	return look.Clean(u.Hostname())
}

// raftTable is what members make of one another.
func (s etcdText) raftTable(e *status.Etcd) string {
	var rows [][]string
	for _, m := range e.Members {
		row := []string{s.Bold.Render(look.Clean(m.Name)), s.or(m.ID), s.or(peerHost(m)), s.role(m), s.mark(m.Healthy)}
		if !m.Answers {
			rows = append(rows, s.unknown(row, 7))
			continue
		}
		lag := s.Good.Render("in sync")
		if m.Lag > 0 {
			lag = fmt.Sprintf("%d behind", m.Lag)
		}
		rows = append(rows, append(row, s.or(look.Clean(m.Version)), s.or(look.Clean(m.Storage)), fmt.Sprint(m.Term), fmt.Sprint(m.Index), lag, fmt.Sprint(m.Revision), s.or(m.Hash)))
	}
	return s.Table([]string{"member", "id", "address", "role", "healthy", "version", "storage", "term", "index", "log", "revision", "hash"}, rows)
}

// storageTable is what members have on their disks.
func (s etcdText) storageTable(e *status.Etcd) string {
	var rows [][]string
	for _, m := range e.Members {
		row := []string{s.Bold.Render(look.Clean(m.Name))}
		if !m.Answers {
			rows = append(rows, append(s.unknown(row, 6), s.alarms(m)))
			continue
		}
		free := fmt.Sprintf("%.0f %%", 100*m.Free)
		if m.Free > muchFree && m.DBBytes > 100<<20 {
			free = s.Warn.Render(free)
		}
		quota := s.Dim.Render(s.Rule)
		if m.Quota > 0 {
			quota = fmt.Sprintf("%.1f %% of %s", 100*m.Used, look.Bytes(m.Quota))
			if m.Used > fullEnough {
				quota = s.Bad.Render(quota)
			}
		}
		rows = append(rows, append(row, look.Bytes(m.DBBytes), look.Bytes(m.InUse), free, quota, s.latency(m.Fsync), s.latency(m.Commit), s.alarms(m)))
	}
	return s.Table([]string{"member", "database", "in use", "free", "quota", "fsync p99", "commit p99", "alarms"}, rows)
}

// unknown is row with so many cells of which nothing is known.
func (s etcdText) unknown(row []string, cells int) []string {
	for range cells {
		row = append(row, s.Dim.Render(s.Rule))
	}
	return row
}

func (s etcdText) or(text string) string {
	if text == "" {
		return s.Dim.Render(s.Rule)
	}
	return text
}

func (s etcdText) alarms(m status.EtcdMember) string {
	if len(m.Alarms) == 0 {
		return s.Dim.Render(s.Rule)
	}
	return s.Bad.Render(strings.Join(m.Alarms, ", "))
}

// latency is in milliseconds: slow from 10 on, too slow for etcd from 50.
func (s etcdText) latency(seconds *float64) string {
	if seconds == nil {
		return s.Dim.Render(s.Rule)
	}
	d := time.Duration(*seconds * float64(time.Second))
	text := fmt.Sprintf("%.1f ms", float64(d)/float64(time.Millisecond))
	switch {
	case d > tooSlow:
		return s.Bad.Render(text)
	case d > slowSync:
		return s.Warn.Render(text)
	}
	return text
}

// EtcdSnapshot prints the path, size and revision of an etcd snapshot that was taken, or t as JSON.
func (o *Output) EtcdSnapshot(t *status.Snapshot) error {
	return o.Value(t, func(w io.Writer) error {
		checked := "sum and data verified"
		if !t.Compared {
			checked = "sum verified, data not compared"
		}
		_, err := fmt.Fprintf(w, "%s\n%s of %s at revision %d, hash %s, %s, in %.1f s\n", t.Path, look.Bytes(t.Bytes), look.Clean(t.Member), t.Revision, t.Hash, checked, t.Seconds)
		if err == nil && !t.Quorum {
			_, err = fmt.Fprintln(w, o.out.Warn.Render(o.out.Alert+" taken without quorum: what only members that do not answer had written is not in it"))
		}
		return err
	})
}

// EtcdDefragmented prints each member's database size before and after defragmentation, or done as JSON.
func (o *Output) EtcdDefragmented(done []status.DefragResult) error {
	var rows [][]string
	var freed int64
	for _, d := range done {
		if d.Skipped != "" {
			rows = append(rows, []string{o.out.Bold.Render(look.Clean(d.Member)), look.Bytes(d.Before), "", "", "", o.out.Dim.Render("left as it is: " + d.Skipped)})
			continue
		}
		freed += d.Freed
		rows = append(rows, []string{o.out.Bold.Render(look.Clean(d.Member)), look.Bytes(d.Before), look.Bytes(d.After), look.Bytes(max(0, d.Freed)), fmt.Sprintf("%.1f s", d.Seconds), ""})
	}
	if done == nil {
		done = []status.DefragResult{}
	}
	if err := o.Table(done, []string{"member", "before", "after", "freed", "took", ""}, rows); err != nil {
		return err
	}
	o.Note("%s freed.", look.Bytes(max(0, freed)))
	return nil
}

// EtcdMembership prints the result of a change of etcd's members, with the healthy voters before and after, or as
// JSON. what says what happened to the member, such as "removed".
func (o *Output) EtcdMembership(change *status.MembershipChange, what string) error {
	m := new(*change)
	m.Notes = o.texts(m.Notes)
	return o.Value(m, func(w io.Writer) error {
		id := ""
		if m.ID != "" {
			id = " (" + m.ID + ")"
		}
		_, err := fmt.Fprintf(w, "%s%s %s: before, %s; now, %s\n", look.Clean(m.Member), id, what, m.Before, m.After)
		if err == nil && m.Snapshot != "" {
			_, err = fmt.Fprintf(w, "What etcd held before is in %s.\n", m.Snapshot)
		}
		for _, n := range m.Notes {
			if err == nil {
				_, err = fmt.Fprintf(w, "%s %s\n", o.out.Accent.Render(o.out.To), n)
			}
		}
		return err
	})
}

// EtcdAlarms prints etcd's active alarms as a table, or as JSON.
func (o *Output) EtcdAlarms(alarms []status.Alarm) error {
	var rows [][]string
	for _, a := range alarms {
		rows = append(rows, []string{o.out.Bad.Render(a.Kind), look.Clean(a.Member), a.ID})
	}
	if alarms == nil {
		alarms = []status.Alarm{}
	}
	if len(rows) == 0 && o.format == Text {
		o.Note("No member has an alarm.")
		return nil
	}
	return o.Table(alarms, []string{"alarm", "member", "id"}, rows)
}
