package verify

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/base/event"
)

// TestBomb: an archive of some KiB that unpacks to more than the cluster's etcd can have held is refused, and one for which there is no
// room, too; nothing is unpacked.
func TestBomb(t *testing.T) {
	files, id := keysOf(t)
	path, _ := archiveOver(t, files, id, declaration, make([]byte, 64<<20))
	if info, err := os.Stat(path); err != nil || info.Size() > 100<<10 {
		t.Fatalf("this is no bomb: %v, %v", info, err)
	}
	var told []string
	sink := event.SinkFunc(func(e event.Event) { told = append(told, e.Subject) })
	_, err := Archive(t.Context(), Options{Path: path, Keys: files, Temp: t.TempDir(), Quota: 32 << 20, Sink: sink})
	if !errors.Is(err, archive.ErrTooLarge) {
		t.Errorf("got %v", err)
	}
	for _, subject := range told {
		if subject == "unpack the snapshot" {
			t.Error("it was unpacked")
		}
	}
	r := &run{Options: Options{Temp: t.TempDir(), Quota: -1}, report: &Report{}}
	r.report.Manifest.Snapshot.Size = 1 << 40
	if err := r.room(); err == nil || !strings.Contains(err.Error(), "there is no room for the proof") {
		t.Errorf("got %v", err)
	}
}
