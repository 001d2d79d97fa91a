package backup

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/etcd"
)

// newest leaves out the archives of the cluster's copies, which have the same keys.
func newest(ctx context.Context, f *fleet.Fleet, archives []Archive) (name string, own []Archive, _ error) {
	var history schedule.History
	if f.Cluster.Backup != nil {
		err := owned(ctx, f, func(owner schedule.Owner, member *etcd.Client) (err error) {
			archives = slices.DeleteFunc(slices.Clone(archives), func(a Archive) bool { return !owner.Owns(a.Manifest) || a.InFuture })
			history, err = schedule.ReadHistory(ctx, member)
			return err
		})
		if err != nil {
			return "", nil, err
		}
	}
	if len(archives) == 0 {
		return "", nil, exit.New(exit.Input, "no backup of this cluster was found", "name an archive with --from")
	}
	retired := func(a Archive) bool { return a.Retired }
	if current := slices.DeleteFunc(slices.Clone(archives), retired); len(current) > 0 {
		archives = current // a thief of a retired key could choose any date and any name
	}
	latest := archives[0].Name
	if p := history.Verification; p != nil && slices.ContainsFunc(archives, func(a Archive) bool { return a.Name == p.Archive }) {
		if p.Archive != latest {
			fleet.Warn(f.Sink, "a newer backup is not proven yet; to use it: --from "+latest)
		}
		return p.Archive, archives, nil
	}
	fleet.Warn(f.Sink, "no backup has been proven, so the newest is used")
	return latest, archives, nil
}
