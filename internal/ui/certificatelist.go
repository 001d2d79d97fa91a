package ui

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check/certificates"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/ui/look"
)

// mostWorkersListed is the number of workers up to which each has its own rows.
const mostWorkersListed = 10

// Certificates prints the report of "slipway certs list". Unless all is set, the text has one row for the like
// certificates of many workers. JSON is always complete.
func (o *Output) Certificates(found *status.CertificateList, all bool) error {
	list := new(*found)
	list.Problems, list.Unchecked = o.problems(list.Problems), o.texts(list.Unchecked)
	return o.Value(list, func(w io.Writer) error {
		s := certificateText{statusText{o.out}, list.Time}
		parts := []string{s.authorities(list), s.leaves(list.Certificates, all), s.people(list.People)}
		for _, what := range list.Unchecked {
			parts = append(parts, s.Dim.Render("Not listed: "+sanitize.Line(what))+"\n")
		}
		if len(list.Problems) > 0 {
			parts = append(parts, problemList(s.Stream, list.Problems))
		}
		_, err := io.WriteString(w, strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), "\n"))
		return err
	})
}

type certificateText struct {
	statusText
	now time.Time
}

// date returns t in UTC, with the time of day if it is near.
func (s certificateText) date(t time.Time) string {
	if t.Sub(s.now).Abs() < 48*time.Hour {
		return t.UTC().Format("2006-01-02 15:04")
	}
	return t.UTC().Format(time.DateOnly)
}

func (s certificateText) authorities(list *status.CertificateList) string {
	if len(list.Authorities) == 0 {
		return ""
	}
	var rows [][]string
	for _, a := range list.Authorities {
		use := "signs"
		if a.Standby {
			use = "only accepted"
		}
		rows = append(rows, []string{sanitize.Line(a.Name), sanitize.Line(a.Subject), s.date(a.NotAfter),
			s.expiry(a.NotAfter, s.now), use, certificates.NameSome(a.Nodes)})
	}
	text := s.Table([]string{"ca", "subject", "expires", "left", "use", "on"}, rows)
	if r := list.Rotation; r != nil {
		text += sanitize.Line(fmt.Sprintf("Rotating since %s, in the phase %s: %s", s.date(r.Since), r.Phase,
			strings.Join(r.Keys, ", "))) + "\n"
	}
	for _, old := range list.Retired {
		text += sanitize.Line("Retired on "+s.date(old.At)+": an earlier "+old.Key+" key") + "\n"
	}
	return text
}

func (s certificateText) leaves(list []status.NodeCertificate, all bool) string {
	if len(list) == 0 {
		return ""
	}
	workers := map[string]bool{}
	for _, c := range list {
		if c.Role == string(config.Worker) {
			workers[c.Node] = true
		}
	}
	fold := !all && len(workers) > mostWorkersListed
	// A row shows the first to expire of the certificates that it stands for.
	type row struct {
		first status.NodeCertificate
		count int
	}
	var rows []*row
	folded := map[string]*row{}
	for _, c := range list {
		likeness := fmt.Sprint(c.File, c.RenewedBy, c.Port != nil && c.Port.Other != nil, c.Port != nil && c.Port.Error != "",
			c.NotAfter.Before(s.now))
		r := folded[likeness]
		if !fold || !workers[c.Node] || r == nil {
			r = &row{first: c}
			if rows = append(rows, r); workers[c.Node] {
				folded[likeness] = r
			}
		}
		if r.count++; c.NotAfter.Before(r.first.NotAfter) {
			r.first = c
		}
	}
	var cells [][]string
	for _, r := range rows {
		c, nodes := r.first, r.first.Node
		if r.count > 1 {
			nodes += fmt.Sprintf(" +%d", r.count-1)
		}
		cells = append(cells, []string{nodes, sanitize.Line(cmp.Or(c.Name, "-")), s.date(c.NotAfter),
			s.expiry(c.NotAfter, s.now), s.renewal(c), s.port(c.Port), sanitize.Line(cmp.Or(c.Source, c.File))})
	}
	text := s.Table([]string{"node", "certificate", "expires", "left", "renewal", "port", "file"}, cells)
	if fold {
		text += s.Dim.Render(fmt.Sprintf("Rows of the %d workers show what expires first. --full shows each worker.",
			len(workers))) + "\n"
	}
	return text
}

func (s certificateText) renewal(c status.NodeCertificate) string {
	by := map[node.Renewer]string{
		node.RenewedByTimer: "by timer", node.RenewedByKubelet: "by kubelet", node.RenewedByOperator: "by you",
	}[c.RenewedBy]
	switch {
	case by == "":
		return "not by Slipway"
	case c.RenewAfter.Before(s.now):
		return by + ", due"
	}
	return by + " from " + s.date(c.RenewAfter)
}

func (s certificateText) port(p *status.Port) string {
	if p == nil {
		return ""
	}
	number := strconv.Itoa(int(p.Number))
	switch {
	case p.Error != "":
		return s.Warn.Render(number + " no answer")
	case p.Other != nil:
		return s.Bad.Render(number + " serves another, until " + s.date(p.Other.NotAfter))
	}
	return number + " serves it"
}

func (s certificateText) people(people []status.Person) string {
	if len(people) == 0 {
		return ""
	}
	var rows [][]string
	for _, p := range people {
		end, left := s.date(p.Expires), s.expiry(p.Expires, s.now)
		if p.Revoked {
			end, left = "", "revoked"
		}
		rows = append(rows, []string{look.Clean(p.Name), sanitize.Line(strings.Join(p.Groups, ", ")), end, left})
	}
	return s.Table([]string{"person", "groups", "expires", "left"}, rows)
}
