package main

import (
	"cmp"
	"context"
	"strings"

	"github.com/slipway/slipway/bootstrap/etcd/backup"
	"github.com/slipway/slipway/internal/backup/undelete"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
)

// choose reads the backup that --from names, or else the newest that has the selected objects.
func (f *undeleteFlags) choose(ctx context.Context, o *ui.Output, selected undelete.Selection) (*backup.ArchivedObjects, error) {
	if f.from != "" {
		return f.read(ctx, o, f.from)
	}
	_, now, err := f.readLive(ctx, new(backup.ArchivedObjects))
	if err != nil {
		return nil, err
	}
	feed := o.StartProgress(live.Options{Title: "list the backups", Query: true})
	f.events.Attach(feed)
	names, err := backup.Candidates(ctx, f.reader.Fleet)
	f.events.Detach()
	feed.Close()
	if err != nil {
		return nil, err
	}
	read := func(name string) (*backup.ArchivedObjects, error) { return f.read(ctx, o, name) }
	return newestWith(ctx, selected, undelete.NewSet(now), names, read, o.Warn)
}

// newestWith reads the backups of names, newest first, until one has the selected objects. If none has, but the cluster
// has kept volumes for them, the result is empty.
func newestWith(ctx context.Context, selected undelete.Selection, live *undelete.Set, names []string,
	read func(name string) (*backup.ArchivedObjects, error), warn func(format string, args ...any),
) (*backup.ArchivedObjects, error) {
	var unread error
	for _, name := range names {
		past, err := read(name)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if err != nil {
			unread = cmp.Or(unread, err)
			warn("%s cannot be read: %v", name, err)
			continue
		}
		lacks := selected.Lacks(undelete.NewSet(past.Contents), live)
		if lacks == "" {
			return past, nil
		}
		warn("%s has no %s", name, lacks)
	}
	// A backup that cannot be read may have much more than the claims, so then the user must name them.
	p, err := undelete.NewPlan(undelete.NewSet(nil), live, selected, undelete.Options{})
	switch mayOffer := unread == nil || len(selected.Names) > 0; {
	case mayOffer && err == nil && len(p.Steps()) > 0:
		return new(backup.ArchivedObjects), nil
	case unread != nil:
		return nil, unread
	case len(names) == 0:
		return nil, exit.New(exit.Input, "no backup of this cluster was found", "name a backup with --from")
	case len(selected.Names) > 1:
		return nil, exit.New(exit.Input, "no backup has all of "+strings.Join(selected.Names, ", "), "check the names and -n, or undelete them one by one")
	}
	what := cmp.Or(strings.Join(selected.Names, ""), "the namespace "+selected.Namespace)
	return nil, exit.New(exit.Input, "no backup has "+what, "check the name and -n, or name another backup with --from")
}
