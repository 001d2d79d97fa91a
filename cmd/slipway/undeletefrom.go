package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/slipway/slipway/bootstrap/backup"
	"github.com/slipway/slipway/internal/backup/undelete"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
)

// compared is a backup that is open, and how it differs from the cluster.
type compared struct {
	*backup.ArchivedObjects
	past, live *undelete.Set
}

// compareWith compares the backup with the cluster. It closes the backup if that fails.
func (f *undeleteFlags) compareWith(ctx context.Context, o *ui.Output, a *backup.ArchivedObjects, selected undelete.Selection) (compared, error) {
	c := compared{ArchivedObjects: a}
	now, err := f.live(ctx)
	if err == nil {
		c.past, c.live, err = compare(ctx, o, undelete.Comparison{Before: a.Source, After: now, Selection: selected})
	}
	if err != nil {
		return compared{}, errors.Join(err, a.Close())
	}
	return c, nil
}

// choose opens the backup that --from names, or else the newest that has the selected objects.
func (f *undeleteFlags) choose(ctx context.Context, o *ui.Output, selected undelete.Selection) (compared, error) {
	read := func(name string) (_ compared, err error) {
		a := new(backup.ArchivedObjects)
		if name != "" {
			if a, err = f.open(ctx, o, name); err != nil {
				return compared{}, errors.Join(err, a.Close())
			}
		}
		return f.compareWith(ctx, o, a, selected)
	}
	if f.from != "" {
		return read(f.from)
	}
	if err := backup.ConnectControlPlanes(ctx, f.reader.Via); err != nil {
		return compared{}, err
	}
	if err := f.reader.Via.API().CheckServing(ctx); err != nil { // or else every backup would be read in vain
		return compared{}, err
	}
	feed := o.StartProgress(live.Options{Title: "list the backups", Query: true})
	f.events.Attach(feed)
	backups, err := backup.Candidates(ctx, f.reader.Via, f.reader.TrustRetired)
	f.events.Detach()
	feed.Close()
	if err != nil {
		return compared{}, err
	}
	return newestWith(ctx, selected, backups, read, o.Warn)
}

// newestWith reads the backups in order, until one has the selected objects. If none has, but the cluster
// has kept volumes for them, the result is that of no backup, which read returns for "".
func newestWith(ctx context.Context, selected undelete.Selection, backups []backup.Candidate,
	read func(name string) (compared, error), warn func(format string, args ...any),
) (compared, error) {
	var unread []error
	defer func() {
		for _, err := range unread {
			warn("%v", err)
		}
	}()
	said := map[string]bool{}
	for _, b := range backups {
		if b.LeftOut != "" {
			if !said[b.LeftOut] {
				warn("%s and older ones like it are left out: %s. To use one, name it with --from", b.Name, b.LeftOut)
			}
			said[b.LeftOut] = true
			continue
		}
		past, err := read(b.Name)
		if ctx.Err() != nil {
			return compared{}, errors.Join(ctx.Err(), past.Close())
		}
		if err != nil {
			if !strings.Contains(err.Error(), b.Name) {
				err = fmt.Errorf("%s cannot be read: %w", b.Name, err)
			}
			unread = append(unread, err)
			continue
		}
		lacks := selected.Lacks(past.past, past.live)
		if lacks == "" {
			return past, nil
		}
		warn("%s has no %s", b.Name, lacks)
		if err := past.Close(); err != nil {
			return compared{}, err
		}
	}
	none, err := read("")
	if err != nil {
		return compared{}, err
	}
	// A backup that cannot be read may have much more than the claims, so then the user must name them.
	p, err := undelete.NewPlan(none.past, none.live, selected, undelete.Options{})
	switch mayOffer := len(unread) == 0 || len(selected.Names) > 0; {
	case mayOffer && err == nil && len(p.Steps()) > 0:
		return none, nil
	case len(unread) > 0:
		err, unread = unread[0], unread[1:] // it is no warning too
		return compared{}, err
	case len(backups) == 0:
		return compared{}, exit.New(exit.Input, "no backup of this cluster was found", "name a backup with --from")
	case len(selected.Names) > 1:
		return compared{}, exit.New(exit.Input, "no backup has all of "+strings.Join(selected.Names, ", "), "check the names and -n, or undelete them one by one")
	}
	what := cmp.Or(strings.Join(selected.Names, ""), "the namespace "+selected.Namespace)
	return compared{}, exit.New(exit.Input, "no backup has "+what, "check the name and -n, or name another backup with --from")
}
