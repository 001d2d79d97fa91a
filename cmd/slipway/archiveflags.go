package main

import (
	"context"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/backup"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/verify"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
)

// archiveFlags are those of the verbs that read objects out of archives.
type archiveFlags struct {
	clusterFlags
	objects    objectFlags
	reader     backup.Reader
	identities []string
	bundle     string
	exclusive  bool        // the command needs the state directory for itself
	events     event.Relay // the fleet's sink: the progress display while there is one, or else the log
}

func (f *archiveFlags) add(cmd *cobra.Command) {
	f.addFile(cmd)
	f.objects.add(cmd)
	flags := cmd.Flags()
	flags.StringVarP(&f.reader.Namespace, "namespace", "n", "", "only this namespace")
	flags.StringVar(&f.bundle, "bundle", "", "the bundle whose programs read the archive (default: the cluster's)")
	flags.BoolVar(&f.reader.Trust, "trust-archive", false, "use an archive although nothing proves who made it")
	flags.BoolVar(&f.reader.TrustRetired, "trust-retired-key", false, "use an archive although a retired key has signed it")
}

// addKeys adds the flags with which an archive is read without its cluster.
func (f *archiveFlags) addKeys(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&f.identities, "identity", nil, "file with the key that opens the archive; then no cluster file is needed")
	cmd.Flags().StringVar(&f.reader.CAHash, "ca-hash", "", "hash of the certificate authority that must have signed the archive, sha256:…")
}

// with calls work with the cluster, if it is needed: for itself, or for its keys.
func (f *archiveFlags) with(cmd *cobra.Command, needsCluster bool, work func(*ui.Output) error) error {
	o, err := output(cmd)
	if err != nil {
		return err
	}
	if f.reader.Identities, err = readIdentities(f.identities); err != nil {
		return err
	}
	if !needsCluster && len(f.identities) > 0 {
		return work(o)
	}
	f.events.Default = logOf(cmd).orDiscard()
	return onClusterWith(cmd, &f.clusterFlags, !f.exclusive, &f.events, func(r *fleet.Fleet) error {
		f.reader.Fleet = r
		return work(o)
	})
}

// read takes a file, s3://BUCKET/KEY, the name of one of the cluster's backups, or "" for the best of those.
func (f *archiveFlags) read(ctx context.Context, o *ui.Output, place string) (_ *backup.ArchivedObjects, err error) {
	feed, r := o.StartProgress(live.Options{Title: "read the archive", Query: true}), f.reader
	defer feed.Close()
	file, done, err := f.objects.fetched(ctx, place, "")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, done()) }()
	trusted := []string(f.trusted)
	if r.Fleet != nil {
		trusted = r.Fleet.TrustedBundles
	}
	r.Sink, r.FindBundle = feed, bundleOf(f.bundle, trusted, feed)
	if r.Fleet == nil {
		return r.Read(ctx, file)
	}
	f.events.Attach(feed)
	defer f.events.Detach()
	if f.bundle == "" {
		r.FindBundle = func(written string) (*bundle.Bundle, error) {
			if c := r.Fleet.Cluster; verify.CanRead(c.Kubernetes, written) {
				return bundleOf(c.Bundle, trusted, feed)(c.Kubernetes)
			}
			return bundleOf("", trusted, feed)(written)
		}
	}
	if fleet.FileExists(file) {
		return r.Read(ctx, file)
	}
	dir, err := scratch.New(os.TempDir(), "slipway-fetch-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	if file, r.Listed, err = backup.Fetch(ctx, r.Fleet, place, dir); err != nil {
		return nil, err
	}
	return r.Read(ctx, file)
}

// readLive reads what the cluster holds now, to compare it with past.
func (f *archiveFlags) readLive(ctx context.Context, past *backup.ArchivedObjects) (*kube.Client, []kube.Collection, error) {
	if err := backup.ConnectControlPlanes(ctx, f.reader.Fleet); err != nil {
		return nil, nil, err
	}
	client, err := fleet.FindFastestAPI(ctx, f.reader.Fleet, (*fleet.Machine).API)
	if err != nil {
		return nil, nil, err
	}
	now, err := client.ListAll(ctx, kube.ListAllOptions{Namespace: f.reader.Namespace, SameVersionsAs: past.Contents})
	return client, now, err
}

func readIdentities(paths []string) (all []archive.Identity, err error) {
	for _, file := range paths {
		found, err := archive.ReadIdentities(file)
		if err != nil {
			return nil, exit.Errorf(exit.Input, "--identity: %w", err)
		}
		all = append(all, found...)
	}
	return all, nil
}
