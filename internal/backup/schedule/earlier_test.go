package schedule

import (
	"errors"
	"slices"
	"testing"

	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/pki"
)

// Retention needs no key, and counts an archive of format 2 like one of format 3.
func TestFormatsArePrunedAlike(t *testing.T) {
	const dir = "../../migrate/testdata/backup/"
	// Both have the same time, so the first name counts as the newer.
	for _, order := range [][2]string{{"format-3", "6789d7ff"}, {"6789d7ff", "format-3"}} {
		folder := store.Dir(t.TempDir())
		if err := errors.Join(folder.Put(t.Context(), "a"+Extension, dir+order[0]+Extension),
			folder.Put(t.Context(), "b"+Extension, dir+order[1]+Extension)); err != nil {
			t.Fatal(err)
		}
		all, err := ListArchives(t.Context(), folder, true)
		if err != nil || len(all) != 2 || !all[0].ChecksumOK || !all[1].ChecksumOK {
			t.Fatalf("%s: got %+v, %v, want two intact archives", order, all, err)
		}
		m := all[0].Manifest
		owner := Owner{Cluster: m.Cluster.ID, Writer: m.Etcd.Cluster, CAs: map[string]pki.CAStatus{m.SignedBy(): pki.CACurrent}}
		deleted, _, err := Prune(t.Context(), folder, Retention{Owner: owner, Keep: 1})
		if want := []string{folder.Path("b" + Extension)}; err != nil || !slices.Equal(deleted, want) {
			t.Errorf("%s: deleted %q, %v, want %q", order, deleted, err, want)
		}
	}
}
