package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/host"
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
		return "", nil, exit.New(exit.Input, "no backup of this cluster was found", "name a backup with --from")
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

// Fetch finds the named archive among those that [List] returns, and downloads it into dir unless it is a local file.
// It returns the local path and the manifest from the listing. With an empty name, Fetch chooses the last verified
// archive, or else the newest.
func Fetch(ctx context.Context, f *fleet.Fleet, name string, dir *scratch.Dir) (file string, listed *archive.Manifest, err error) {
	if err := loadKeys(ctx, f); err != nil {
		return "", nil, err
	}
	f = f.ForkWithCerts()
	defer f.Disconnect()
	list, err := List(ctx, f, false)
	if err != nil {
		return "", nil, err
	}
	for _, u := range list.Unread {
		fleet.Warn(f.Sink, "backups in "+u.Place+" could not be listed: "+u.Error)
	}
	intact := slices.DeleteFunc(list.Archives, func(a Archive) bool { return a.Error != "" || a.Manifest == nil })
	sound := slices.DeleteFunc(slices.Clone(intact), func(a Archive) bool { return a.Foreign })
	if name == "" {
		if name, sound, err = newest(ctx, f, sound); err != nil {
			return "", nil, err
		}
	} else { // an unsigned archive counts only by its name, and after the signed ones
		sound = append(sound, slices.DeleteFunc(intact, func(a Archive) bool { return a.Manifest.IsSigned() })...)
	}
	var failures []error
	for _, a := range sound {
		if name == a.Name || name == a.Node+":"+a.Path {
			if file, err = fetch(ctx, f, a, dir); err == nil {
				return file, a.Manifest, nil
			}
			failures = append(failures, fmt.Errorf("fetch %s: %w", a.Path, err))
		}
	}
	return "", nil, cmp.Or[error](errors.Join(failures...), exit.New(exit.Input, "there is no file and no sound backup called "+name,
		"`slipway backup list` lists the backups"))
}

func fetch(ctx context.Context, f *fleet.Fleet, a Archive, dir *scratch.Dir) (string, error) {
	name := filepath.Base(a.Name)
	if i := slices.Index(fleet.Names(f.Machines), a.Node); i >= 0 {
		r, w := io.Pipe()
		defer r.Close()
		go func() {
			defer exit.OnPanic()
			w.CloseWithError(f.Machines[i].Host.Run(ctx, host.Command{Args: []string{"cat", "--", a.Path}, Stdout: w, Root: true}))
		}()
		return dir.Path(name), dir.Receive(name, r)
	}
	if !strings.HasPrefix(a.Path, "s3://") {
		return a.Path, nil
	}
	objects, err := bucket(f)
	if err = errors.Join(err, scratch.CheckFreeSpace(dir.Path(""), "the backup", a.Bytes, scratch.FreeBytes)); err != nil {
		return "", err
	}
	return dir.Path(name), store.Fetch(ctx, objects, a.Name, dir.Path(name), a.Bytes)
}
