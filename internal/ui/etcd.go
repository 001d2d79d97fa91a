package ui

import (
	"fmt"
	"io"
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

// Etcd prints the Raft state, storage and problems of etcd's members as tables, or e as JSON.
func (o *Output) Etcd(e *status.Etcd) error {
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

// EtcdMembers prints a table of etcd's members with their roles and URLs, and any problems, or all of e as JSON.
func (o *Output) EtcdMembers(e *status.Etcd) error {
	return o.Value(e, func(w io.Writer) error {
		s := etcdText{o.out.Look}
		parts := []string{s.head(e), s.memberTable(e)}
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

// raftTable is what members make of one another.
func (s etcdText) raftTable(e *status.Etcd) string {
	var rows [][]string
	for _, m := range e.Members {
		row := []string{s.Bold.Render(look.Clean(m.Name)), s.or(m.ID), s.role(m), s.mark(m.Healthy)}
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
	return s.Table([]string{"member", "id", "role", "healthy", "version", "storage", "term", "index", "log", "revision", "hash"}, rows)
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

func (s etcdText) memberTable(e *status.Etcd) string {
	var rows [][]string
	for _, m := range e.Members {
		node := s.Warn.Render("not declared")
		if m.Node != "" {
			node = look.Clean(m.Node)
		}
		rows = append(rows, []string{s.Bold.Render(look.Clean(m.Name)), s.or(m.ID), s.role(m), s.mark(m.Healthy), node, look.Clean(m.Peer), s.or(look.Clean(m.Client))})
	}
	return s.Table([]string{"member", "id", "role", "healthy", "node", "peer", "client"}, rows)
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
