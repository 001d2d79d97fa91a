// Package issued keeps the record of the certificates that workers were given. A certificate cannot be revoked, so its name and
// address must not go to a control plane before it ends. kubelet-approver and slipway share the package.
// See docs/decisions/0068-names-of-workers-are-recorded.md.
package issued

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// DefaultLifetime is how long the controller manager's certificates last without --cluster-signing-duration.
const DefaultLifetime = 365 * 24 * time.Hour

// Kind says what a certificate proves.
type Kind string

// The kinds of a kubelet's certificates.
const (
	Client  Kind = "client"
	Serving Kind = "serving"
)

// Certificate stands for all certificates of one kind, name and address.
type Certificate struct {
	Kind      Kind
	Name      string
	Address   netip.Addr // invalid if it has none
	Requester string     // "" if the node itself asked
	NotAfter  time.Time  // the latest possible end
}

func (c Certificate) String() string {
	subject := c.Name
	if c.Address.IsValid() {
		subject += " and " + c.Address.String()
	}
	return fmt.Sprintf("a %s certificate for %s, requested by %q, may be valid until %s",
		c.Kind, subject, cmp.Or(c.Requester, nodeUser+c.Name), c.NotAfter.UTC().Format("2006-01-02 15:04 MST"))
}

// merge returns list with more added, and without the certificates that have ended. It changes list.
// A renewal only moves the end of its entry, so it needs no room.
func merge(list, more []Certificate, now time.Time) []Certificate {
	ended := func(c Certificate) bool { return c.NotAfter.Before(now) }
	list = slices.DeleteFunc(list, ended)
	for _, c := range slices.DeleteFunc(slices.Clone(more), ended) {
		// With whole hours, several approvers compute the same entry, and only the first writes it.
		c.NotAfter = c.NotAfter.Add(time.Hour - 1).Truncate(time.Hour).UTC()
		i := slices.IndexFunc(list, func(o Certificate) bool {
			return o.Name == c.Name && o.Kind == c.Kind && (o.Address == c.Address || !o.Address.IsValid() || !c.Address.IsValid())
		})
		if i < 0 {
			list = append(list, c)
			continue
		}
		old := &list[i]
		old.Address = cmp.Or(old.Address, c.Address)
		if c.NotAfter.After(old.NotAfter) {
			old.NotAfter, old.Requester = c.NotAfter, cmp.Or(c.Requester, old.Requester) // a renewal does not hide the token
		}
	}
	return list
}

// lineFormat is one entry: kind, name, address or "-", end, requester.
const lineFormat = "%s %s %s %s %q\n"

func encode(list []Certificate) string {
	var text strings.Builder
	for _, c := range list {
		address := "-"
		if c.Address.IsValid() {
			address = c.Address.String()
		}
		fmt.Fprintf(&text, lineFormat, c.Kind, c.Name, address, c.NotAfter.Format(time.RFC3339), c.Requester)
	}
	return text.String()
}

func decode(text string) (list []Certificate, err error) {
	for line := range strings.Lines(text) {
		if strings.TrimSpace(line) == "" { // left by an edit
			continue
		}
		var c Certificate
		var address, end string
		_, err = fmt.Sscanf(line, lineFormat, &c.Kind, &c.Name, &address, &end, &c.Requester)
		if err == nil && address != "-" {
			c.Address, err = netip.ParseAddr(address)
		}
		if err == nil {
			c.NotAfter, err = time.Parse(time.RFC3339, end)
		}
		if err != nil {
			return nil, fmt.Errorf("the line %.400q is not KIND NAME ADDRESS END \"REQUESTER\": %w. Correct it: %s", line, err, editCommand)
		}
		list = append(list, c)
	}
	return list, nil
}
