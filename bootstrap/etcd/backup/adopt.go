package backup

import (
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/client/etcd"
)

// OtherWriter is another cluster with the same CA that has written archives: the original that this cluster was
// restored from, or a restored copy.
type OtherWriter struct {
	Writer   string `json:"writer"` // etcd cluster ID, in hex
	Archives int    `json:"archives"`
}

// others counts the archives that this cluster's backups never delete, because another cluster wrote them.
func (l *ArchiveList) others(ctx context.Context, f *fleet.Fleet) error {
	return owned(ctx, f, func(owner schedule.Owner, _ *etcd.Client) error {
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
// them. The value is the result of [List], without writer.
func AdoptArchives(writer string, whole bool) operation.Operation[*operation.Result[*ArchiveList]] {
	return operation.Returning(operation.AdoptArchives, func(ctx context.Context, f *fleet.Fleet, p *operation.Result[*ArchiveList]) error {
		l, err := List(ctx, f, whole)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(l.Others, func(o OtherWriter) bool { return o.Writer == writer })
		if i < 0 {
			return fleet.FlagErrorf("replaces", "no archive that was found is of another etcd with the ID %s, and of this cluster: slipway etcd backups tells of those that are",
				writer)
		}
		p.Value, l.Others = l, slices.Delete(l.Others, i, i+1)
		p.Steps = step.New("adopt", "its archives count as this cluster's own", func(ctx context.Context) error {
			return owned(ctx, f, func(owner schedule.Owner, member *etcd.Client) error { return owner.Adopt(ctx, member, writer) })
		})
		return nil
	})
}

// owned calls work with the owner that the first answering member gives.
func owned(ctx context.Context, f *fleet.Fleet, work func(schedule.Owner, *etcd.Client) error) (err error) {
	if f.Certs == nil {
		if err := f.LoadCerts(); err != nil {
			return err
		}
	}
	reasons := []error{errors.New("no member says which archives are the cluster's own")}
	for _, m := range f.Machines {
		if m.Host == nil { // which was told of where it was to be reached
			continue
		}
		member, err := m.Etcd()
		if err != nil {
			return err
		}
		owner, err := schedule.ReadOwner(ctx, member, f.Certs)
		if err == nil {
			return errors.Join(work(owner, member), member.Close())
		}
		reasons = append(reasons, fleet.NodeError(m.Node.Name, err), member.Close())
	}
	return errors.Join(reasons...)
}
