package ui

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/ui/look"
)

// certificates is one line for the CAs and one for the leaves, soonest first, in the colour of their urgency.
func (s statusText) certificates(certs []status.Certificate, now time.Time) string {
	sorted := slices.Clone(certs)
	slices.SortStableFunc(sorted, func(a, b status.Certificate) int { return a.Expires.Compare(b.Expires) })
	line := func(title string, ca bool) string {
		var items []string
		for _, c := range sorted {
			if c.CA == ca {
				name := look.Clean(cmp.Or(c.Node, c.Name))
				items = append(items, name+" "+s.expiry(c.Expires, now))
			}
		}
		if len(items) == 0 {
			return ""
		}
		return fmt.Sprintf("%s%s\n", s.Dim.Render(fmt.Sprintf("%-14s", title)), strings.Join(items, ", "))
	}
	return line("CERTIFICATES", false) + line("AUTHORITIES", true)
}

// expiry is the time that is left: warned of under 30 days, bad under 7.
func (s statusText) expiry(at, now time.Time) string {
	const day = 24 * time.Hour
	left := at.Sub(now)
	switch {
	case left <= 0:
		return s.Bad.Render("expired")
	case left < 2*time.Hour:
		return s.Bad.Render(look.Plural(int(left/time.Minute), "minute"))
	case left < 2*day:
		return s.Bad.Render(fmt.Sprintf("%d hours", left/time.Hour))
	case left < 7*day:
		return s.Bad.Render(fmt.Sprintf("%d days", left/day))
	case left < 30*day:
		return s.Warn.Render(fmt.Sprintf("%d days", left/day))
	case left < 730*day:
		return fmt.Sprintf("%d days", left/day)
	}
	return fmt.Sprintf("%d years", left/(365*day))
}
