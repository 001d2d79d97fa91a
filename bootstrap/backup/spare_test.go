package backup

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/reach/reachtest"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/host"
)

// Two undeletes were given the two oldest of four archives. Retention keeps one, and deletes only the third.
func TestRetentionSparesTheArchivesOfUndelete(t *testing.T) {
	l := reachtest.NewEtcdLab(t, 0)
	ctx, via := t.Context(), l.LocalReach()
	m := via.NewMachine(l.Cluster.Nodes[0])
	m.Host = host.NewLocal()
	via.Certs, via.Machines = l.Certs, []*reach.Machine{m}
	var writer string
	if err := owned(ctx, via, func(o schedule.Owner, _ *etcd.Client) error { writer = o.Writer; return nil }); err != nil {
		t.Fatal(err)
	}
	folder := store.Dir(t.TempDir())
	for i, name := range []string{"a.slipway", "b.slipway", "c.slipway", "d.slipway"} {
		path, _ := reachtest.NewArchive(t, via, func(c *archive.Contents) { c.Manifest.Etcd.Cluster, c.Manifest.Etcd.Revision = writer, int64(i+1) })
		if err := folder.Put(ctx, name, path); err != nil {
			t.Fatal(err)
		}
	}
	all, err := schedule.ListArchives(ctx, folder, false)
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range all[2:] {
		if err := (&ArchivedObjects{Archive: a.Name, Manifest: *a.Manifest}).Spare(ctx, via); err != nil {
			t.Fatal(err)
		}
	}
	deleted, _, err := retain(ctx, via, folder, "d.slipway", archive.Manifest{Node: m.Node.Name}, 1)
	if want := []string{filepath.Join(folder.Path(""), "c.slipway")}; err != nil || !slices.Equal(deleted, want) {
		t.Errorf("deleted %v and %v, want %v", deleted, err, want)
	}
}

// The list of copies names those that newer ones replace. It must lose the archive even if etcd does not answer.
func TestUndeleteTakesItsArchiveOffTheCopies(t *testing.T) {
	via := reachtest.New(t)
	used, other := schedule.ArchiveName("prod", time.Now()), schedule.ArchiveName("prod", time.Now())
	reachtest.DirHost{Root: via.Dir.Path()}.Write(t, map[string]string{
		"backups/" + used: "", "backups/" + other: "", "backup-copies": used + "\n" + other + "\n",
	})
	if err := (&ArchivedObjects{Archive: used}).Spare(t.Context(), via); err == nil {
		t.Error("got no error, want one about etcd")
	}
	if got, err := os.ReadFile(filepath.Join(via.Dir.Path(), "backup-copies")); string(got) != other+"\n" {
		t.Errorf("got %q and %v, want only %s", got, err, other)
	}
}
