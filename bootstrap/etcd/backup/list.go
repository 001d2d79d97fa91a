package backup

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"sync"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// ArchiveList lists the archives that were found, newest first, as "slipway etcd backups -o json" prints it.
type ArchiveList struct {
	Archives []Archive               `json:"archives"`
	Others   []OtherWriter           `json:"others,omitempty"` // other clusters with the same CA whose archives retention never deletes
	Unread   []UnreadLocation        `json:"unread,omitempty"` // locations that could not be listed
	signers  map[string]pki.CAStatus // the cluster's present and former CAs; nil if they are not known
}

// Archive is an archive file that [List] found, with the machine that stores it.
type Archive struct {
	Node string `json:"node,omitempty"` // "" for the local machine and for object stores
	schedule.ArchiveInfo
	Foreign bool `json:"foreign,omitempty"` // signed by another CA than the cluster's
	Retired bool `json:"retired,omitempty"` // signed by a CA that a rotation has dropped
}

// UnreadLocation is a directory or bucket whose archives could not be listed.
type UnreadLocation struct {
	Node  string `json:"node,omitempty"`
	Place string `json:"place"`
	Error string `json:"error"`
}

// Add adds the archives found in one location and sorts the list, newest first. If err is not nil, Add also records the
// location in [ArchiveList.Unread].
func (l *ArchiveList) Add(node, place string, found []schedule.ArchiveInfo, err error) {
	if err != nil {
		l.Unread = append(l.Unread, UnreadLocation{node, place, err.Error()})
	}
	for _, a := range found {
		entry := Archive{Node: node, ArchiveInfo: a}
		if l.signers != nil && a.Manifest != nil {
			status := l.signers[a.Manifest.SignedBy()]
			entry.Foreign, entry.Retired = status == pki.CAUnknown, status == pki.CARetired
		}
		l.Archives = append(l.Archives, entry)
	}
	slices.SortStableFunc(l.Archives, func(a, b Archive) int { return schedule.NewestFirst(a.ArchiveInfo, b.ArchiveInfo) })
}

// List finds the archives in the state directory, in the backup block's directory on every control plane, and in its object store. A
// place that cannot be read is part of the list. It fails only if ctx ends, or a control plane belongs to another cluster. Archives in the
// object store are read to their end only if whole is set.
func List(ctx context.Context, f *fleet.Fleet, whole bool) (*ArchiveList, error) {
	list := &ArchiveList{Archives: []Archive{}}
	b := f.Cluster.Backup
	var err error
	if b == nil {
		err = f.LoadCerts()
	} else if err = fleet.ReachControlPlanes(ctx, f); fleet.IsForeign(err) {
		return nil, err
	}
	if err != nil && !errors.Is(err, statedir.ErrEmpty) {
		list.Add("", f.Cluster.StateDir, nil, err)
	}
	list.signers = f.Certs.CAStatuses()
	own := store.Dir(filepath.Join(f.Dir.Path(), "backups"))
	found, err := schedule.ListArchives(ctx, own, whole)
	list.Add("", own.Path(""), found, err)
	if b == nil {
		return list, nil
	}
	f.Drop((*fleet.Machine).IsRemote)
	var mu sync.Mutex
	_ = fleet.ForEach(f.Machines, func(m *fleet.Machine) error { // failures are told in the list
		var found []schedule.ArchiveInfo
		err := m.ConnectErr
		if err == nil {
			err = m.Agent.ListArchives(ctx, b.Directory, &found)
		}
		mu.Lock()
		defer mu.Unlock()
		list.Add(m.Node.Name, b.Directory, found, err)
		return nil
	})
	if b.S3 != nil {
		list.addObjects(ctx, f, whole)
	}
	if len(list.Archives) > 0 {
		if err := list.others(ctx, f); err != nil {
			list.Add("", "etcd", nil, err)
		}
	}
	return list, ctx.Err()
}

func (l *ArchiveList) addObjects(ctx context.Context, f *fleet.Fleet, whole bool) {
	s3 := f.Cluster.Backup.S3
	place := "s3://" + s3.Bucket + "/" + s3.Prefix
	objects, err := bucket(f)
	if err != nil {
		l.Add("", place, nil, err)
		return
	}
	found, err := schedule.ListArchives(ctx, objects, whole)
	l.Add("", place, found, err)
}

// bucket is the object store of the backup block.
func bucket(f *fleet.Fleet) (store.Store, error) {
	s3 := f.Cluster.Backup.S3
	known, err := desired.ReadObjectStore(f.Cluster)
	if err != nil {
		return nil, err
	}
	path := s3.Credentials
	if path == "" {
		path = schedule.CredentialsPath
	}
	return store.S3(store.Bucket{Endpoint: s3.Endpoint, Name: s3.Bucket, Prefix: s3.Prefix, Region: s3.Region, Insecure: s3.Insecure, CA: known.CA}, path)
}
