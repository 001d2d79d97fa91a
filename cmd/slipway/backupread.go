package main

import (
	"context"
	"errors"
	"os"

	"github.com/slipway/slipway/bootstrap/backup"
	"github.com/slipway/slipway/internal/backup/undelete"
	"github.com/slipway/slipway/internal/backup/verify"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
)

// open takes a file, s3://BUCKET/KEY, or the name of one of the cluster's backups. The caller closes the result.
func (f *archiveFlags) open(ctx context.Context, o *ui.Output, place string) (_ *backup.ArchivedObjects, err error) {
	feed, r := o.StartProgress(live.Options{Title: "read the backup", Query: true}), f.reader
	defer feed.Close()
	if r.Via != nil {
		if err := f.objects.inherit(r.Via.Cluster, place); err != nil {
			return nil, err
		}
	}
	file, done, err := f.objects.fetched(ctx, place)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, done()) }()
	trusted := []string(f.trusted)
	if r.Via != nil {
		trusted = r.Via.TrustedBundles
	}
	r.Sink, r.FindBundle = feed, bundleOf(f.bundle, trusted)
	if r.Via == nil {
		return r.Open(ctx, file)
	}
	f.events.Attach(feed)
	defer f.events.Detach()
	if f.bundle == "" {
		r.FindBundle = func(written string) (*bundle.Bundle, error) {
			if c := r.Via.Cluster; verify.CanRead(c.Kubernetes, written) {
				return bundleOf(c.Bundle, trusted)(c.Kubernetes)
			}
			return bundleOf("", trusted)(written)
		}
	}
	if safefile.Exists(file) {
		return r.Open(ctx, file)
	}
	dir, err := scratch.New(os.TempDir(), "slipway-fetch-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	if file, r.Listed, err = backup.Fetch(ctx, r.Via, place, dir); err != nil {
		return nil, err
	}
	return r.Open(ctx, file)
}

// live returns the reader of what the cluster holds now.
func (f *archiveFlags) live(ctx context.Context) (undelete.Source, error) {
	if err := backup.ConnectControlPlanes(ctx, f.reader.Via); err != nil {
		return nil, err
	}
	return kube.Store{Client: f.reader.Via.API()}, nil
}

// compare reads c, and shows its progress.
func compare(ctx context.Context, o *ui.Output, c undelete.Comparison) (before, after *undelete.Set, err error) {
	feed := o.StartProgress(live.Options{Title: "compare the objects", Query: true})
	defer feed.Close()
	c.Sink = feed
	return c.Read(ctx)
}
