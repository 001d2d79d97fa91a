package ui

import (
	"fmt"
	"io"

	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/ui/look"
)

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

// EtcdMembership prints the result of a change of etcd's members, with the healthy voters before and after, or m as
// JSON. what says what happened to the member, such as "removed".
func (o *Output) EtcdMembership(m *status.MembershipChange, what string) error {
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
