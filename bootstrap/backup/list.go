package backup

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// ArchiveList lists the archives that were found, newest first, as "slipway backup list -o json" prints it.
type ArchiveList struct {
	Archives []Archive               `json:"backups"`
	Others   []OtherWriter           `json:"others,omitempty"` // other clusters with the same CA whose archives retention never deletes
	Unread   []UnreadLocation        `json:"unread,omitempty"` // locations that could not be listed
	signers  map[string]pki.CAStatus // the cluster's present and former CAs; nil if they are not known
}

// Archive is an archive file that [List] found, with the machine that stores it.
type Archive struct {
	Node string `json:"node,omitempty"` // "" for the local machine and for object stores
	schedule.ArchiveInfo
	Foreign bool `json:"foreign,omitempty"` // not signed by the cluster's CA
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

// List finds the archives in [reach.Reach.BackupFolders], in the backup block's directory on every control plane, and in its object store. A
// place that cannot be read is part of the list. It fails only if ctx ends, or a control plane belongs to another cluster. Archives in the
// object store are read to their end only if whole is set.
func List(ctx context.Context, via *reach.Reach, whole bool) (*ArchiveList, error) {
	list := &ArchiveList{Archives: []Archive{}}
	b := via.Cluster.Backup
	var err error
	if b == nil {
		err = via.LoadCerts()
	} else if err = reach.ControlPlanes(ctx, via); reach.IsForeign(err) {
		return nil, err
	}
	if err != nil && !errors.Is(err, statedir.ErrEmpty) {
		list.Add("", via.Cluster.StateDir, nil, err)
	}
	folders, keys, err := via.BackupFolders(via.Certs)
	if err != nil {
		list.Add("", "state directories that were moved aside", nil, err)
	}
	list.signers = keys.CAStatuses()
	for _, folder := range folders {
		found, err := schedule.ListArchives(ctx, store.Dir(folder), whole, keys.BackupIdentities()...)
		list.Add("", folder, found, err)
	}
	if b == nil {
		return list, nil
	}
	var mu sync.Mutex
	_ = reach.ForEach(via.Reached(), func(m *reach.Machine) error { // failures are told in the list
		var found []schedule.ArchiveInfo
		err := m.ConnectErr
		if err == nil {
			found, err = agent.Ask(ctx, m.Agent, call.ListArchives, b.Directory)
		}
		mu.Lock()
		defer mu.Unlock()
		list.Add(m.Node.Name, b.Directory, found, err)
		return nil
	})
	if b.S3 != nil {
		list.addObjects(ctx, via, keys, whole)
	}
	if len(list.Archives) > 0 && via.Certs != nil {
		if err := list.others(ctx, via); err != nil {
			list.Add("", "etcd", nil, err)
		}
	}
	return list, ctx.Err()
}

func (l *ArchiveList) addObjects(ctx context.Context, via *reach.Reach, keys *pki.Set, whole bool) {
	s3 := via.Cluster.Backup.S3
	place := "s3://" + s3.Bucket + "/" + s3.Prefix
	objects, err := bucket(via)
	if err != nil {
		l.Add("", place, nil, err)
		return
	}
	found, err := schedule.ListArchives(ctx, objects, whole, keys.BackupIdentities()...)
	l.Add("", place, found, err)
}

// bucket is the object store of the backup block.
func bucket(via *reach.Reach) (store.Store, error) {
	s3 := via.Cluster.Backup.S3
	known, err := desired.ReadObjectStore(via.Cluster)
	if err != nil {
		return nil, err
	}
	path := s3.Credentials
	if path == "" {
		path = schedule.CredentialsPath
	}
	return store.S3(store.Bucket{Endpoint: s3.Endpoint, Name: s3.Bucket, Prefix: s3.Prefix, Region: s3.Region, Insecure: s3.Insecure, CA: known.CA}, path)
}

// OtherWriter is another cluster with the same CA that has written archives: the original that this cluster was
// restored from, or a restored copy.
type OtherWriter struct {
	Writer   string `json:"writer"` // etcd cluster ID, in hex
	Archives int    `json:"backups"`
}

// others counts the archives that this cluster's backups never delete, because another cluster wrote them.
func (l *ArchiveList) others(ctx context.Context, via *reach.Reach) error {
	return owned(ctx, via, func(owner schedule.Owner, _ *etcd.Client) error {
		for _, a := range l.Archives {
			if !owner.SameCluster(a.Manifest) || owner.Owns(a.Manifest) {
				continue
			}
			i := slices.IndexFunc(l.Others, func(o OtherWriter) bool { return o.Writer == a.Manifest.Etcd.Cluster })
			if i < 0 {
				i, l.Others = len(l.Others), append(l.Others, OtherWriter{Writer: a.Manifest.Etcd.Cluster})
			}
			l.Others[i].Archives++
		}
		return nil
	})
}

// AdoptArchives returns the operation that records in etcd that this cluster has permanently replaced writer, which must
// be among the list's other writers. The writer's archives then count as this cluster's own, so retention may delete
// them.
func AdoptArchives(writer string) operation.Operation[*operation.Plan] {
	return operation.New(operation.AdoptArchives, func(ctx context.Context, via *reach.Reach, p *operation.Plan) error {
		if via.Cluster.Backup == nil {
			return exit.FlagErrorf("accept prune-backups", "the cluster file turns backups off, so delete the former ones yourself")
		}
		l, err := List(ctx, via, false)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(l.Others, func(o OtherWriter) bool { return o.Writer == writer }) {
			return exit.FlagErrorf("accept prune-backups", "no backup of this cluster was written by another etcd with the ID %s: `slipway backup list` names the IDs",
				writer)
		}
		p.Steps = step.New("adopt", "its backups count as this cluster's own", func(ctx context.Context) error {
			return owned(ctx, via, func(owner schedule.Owner, member *etcd.Client) error { return owner.Adopt(ctx, member, writer) })
		})
		return nil
	})
}

// owned calls work with the owner that the first answering member gives.
func owned(ctx context.Context, via *reach.Reach, work func(schedule.Owner, *etcd.Client) error) (err error) {
	if via.Certs == nil {
		if err := via.LoadCerts(); err != nil {
			return err
		}
	}
	reasons := []error{errors.New("no member says which backups are the cluster's own")}
	for _, m := range via.Machines {
		if m.Host == nil { // the failed connection was already reported
			continue
		}
		member, err := m.Etcd()
		if err != nil {
			return err
		}
		owner, err := schedule.ReadOwner(ctx, member, via.Certs)
		if err == nil {
			return errors.Join(work(owner, member), member.Close())
		}
		reasons = append(reasons, exit.OnNode(m.Node.Name, err), member.Close())
	}
	return errors.Join(reasons...)
}
