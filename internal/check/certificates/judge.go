// Package certificates judges the certificates that machines report. The commands status, doctor and certs list share
// it. It does no I/O.
package certificates

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// Finding is a problem with the certificates of one machine. Its What and Remedy do not name the machine, so that equal
// findings can be merged.
type Finding struct {
	check.Problem
	Broken string // the path of a file that its program cannot use now; "" if nothing fails yet
}

// Judge returns the problems in the report of a machine whose clock says now. A certificate that is only due is no
// problem. The texts are safe to print.
func Judge(r node.CertificateReport, now time.Time, fix Remedies) (found []Finding) {
	j := judge{r, now, fix}
	for _, path := range slices.Sorted(maps.Keys(r.Files)) {
		found = append(found, j.file(path)...)
	}
	for _, path := range slices.Sorted(maps.Keys(r.Unreadable)) {
		found = append(found, warning("a file of certificates cannot be read",
			"if it is one of the cluster's own: "+fix.repair(), path+": "+r.Unreadable[path]))
	}
	found = slices.Concat(found, j.renewal(), j.rotation(), j.ports())
	for i := range found {
		p := &found[i].Problem
		p.What, p.Remedy, p.Evidence = sanitize.Line(p.What), sanitize.Line(p.Remedy), sanitize.Lines(p.Evidence, 2)
		p.Topic = check.TopicCertificates
	}
	return found
}

type judge struct {
	node.CertificateReport
	now time.Time
	fix Remedies
}

func failure(what, remedy string, evidence ...string) Finding {
	return Finding{Problem: check.Problem{What: what, Remedy: remedy, Evidence: evidence}}
}

func warning(what, remedy string, evidence ...string) Finding {
	return Finding{Problem: check.Problem{What: what, Remedy: remedy, Evidence: evidence, Warning: true}}
}

func format(t time.Time) string { return t.UTC().Format(time.DateTime) }

func (j judge) file(path string) []Finding {
	c := j.Files[path]
	until, clock := path+" is valid until "+format(c.NotAfter), "the machine's clock says "+format(j.now)
	expired := j.now.After(c.NotAfter)
	var f Finding
	switch {
	case c.Name == "" && expired:
		return []Finding{warning("a certificate that Slipway does not manage has expired", "replace or delete the file", until)}
	case c.Name == "":
		return nil
	case j.now.Before(c.NotBefore):
		f = failure("a certificate is not valid yet", "on the machine: timedatectl set-ntp true",
			path+" is valid from "+format(c.NotBefore), clock)
	case c.CA && expired:
		f = failure("a CA has expired", j.fix.extend(c, j.isRotating()), until, clock)
	case c.CA:
		return j.authority(c, until)
	case j.endsWithCA(c): // a new one would not last longer, and the CA is reported
		return nil
	case expired:
		f = failure("a certificate has expired", j.fix.renew(c, true), until, clock)
	case j.now.After(overdueTime(c)):
		return []Finding{failure("the renewal of certificates is overdue", j.fix.renew(c, false), until)}
	default:
		return nil
	}
	f.Broken = path
	return []Finding{f}
}

// authority reports a CA that ends soon. In the last twelfth of that time, it is more than a warning.
func (j judge) authority(ca node.Certificate, until string) []Finding {
	left, notice := ca.NotAfter.Sub(j.now), pki.CANotice(lifetime(ca))
	if left > notice {
		return nil
	}
	f := failure("a CA expires on "+ca.NotAfter.UTC().Format(time.DateOnly)+", and the cluster stops then",
		j.fix.extend(ca, j.isRotating()), until)
	f.Warning = left > notice/12
	return []Finding{f}
}

// endsWithCA reports whether the machine has the CA of c, and c lasts as long as that.
func (j judge) endsWithCA(c node.Certificate) bool {
	for _, a := range pki.Authorities() {
		if ca, found := j.Files[a.Path+".crt"]; found && ca.Subject == c.Issuer && !c.NotAfter.Before(ca.NotAfter) {
			return true
		}
	}
	return false
}

func (j judge) isRotating() bool { return j.Keyring != nil && j.Keyring.Phase != "" }

// renewal reports a failed run of the timer. It is only a warning if no certificate waits for that timer.
func (j judge) renewal() []Finding {
	if j.Renewal == nil || j.Renewal.Error == "" {
		return nil
	}
	f := warning("the last renewal of certificates failed",
		"journalctl -u slipway-renew on the machine shows more; to try again: "+j.fix.command("certs renew"),
		format(j.Renewal.Time)+": "+j.Renewal.Error)
	for _, c := range j.Files {
		if c.CA && c.Name != "" && j.now.After(c.NotAfter) { // that is the cause, and it is reported
			return nil
		}
		if c.RenewedBy == node.RenewedByTimer && j.now.After(RenewalTime(c)) {
			f.Warning = false
		}
	}
	return []Finding{f}
}

func (j judge) rotation() []Finding {
	if !j.isRotating() {
		return nil
	}
	k := j.Keyring
	known := slices.DeleteFunc(slices.Clone(k.Keys), func(key string) bool { return !slices.Contains(pki.Keys(), pki.Key(key)) })
	state, command := "the new keys are not in use yet", "certs rotate "+strings.Join(known, " ")
	if pki.Phase(k.Phase) == pki.Issuing {
		state, command = "the old keys are still accepted", "certs rotate --finish"
	}
	return []Finding{warning("the rotation of "+strings.Join(known, ", ")+" is unfinished", j.fix.command(command),
		state+", since "+format(k.Since))}
}

func (j judge) ports() (found []Finding) {
	for _, p := range j.Ports {
		if served := p.Certificate; served != nil && served.Fingerprint != j.Files[p.File].Fingerprint {
			f := warning(fmt.Sprintf("port %d serves another certificate than %s", p.Port, p.File), reloadRemedy(p.Port),
				"it is valid until "+format(served.NotAfter))
			f.Warning = j.now.Before(served.NotAfter)
			found = append(found, f)
		}
	}
	return found
}
