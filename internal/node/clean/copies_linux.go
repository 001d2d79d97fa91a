package clean

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
)

// moveCopiesAside saves the snapshots and archives of [layout.LocalState] in [layout.Removed], before Slipway's home is
// deleted. They may be the only copies from before the trouble for which the machine is cleaned.
func moveCopiesAside(m machine.Machine) error {
	now := time.Now().UTC().Format("20060102T150405Z")
	for _, folder := range []string{"snapshots", "backups"} {
		from, to := m.Path(layout.LocalState, folder), m.Path(layout.Removed, now, folder)
		list, err := os.ReadDir(from)
		if err := machine.Ignore(fs.ErrNotExist, err); err != nil {
			return err
		}
		if len(list) == 0 {
			continue
		}
		if err := durable.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			return err
		}
		if err = durable.Rename(from, to); errors.Is(err, unix.EXDEV) { // the home has a disk of its own
			err = copyTree(from, to)
		}
		if err != nil {
			return err
		}
		m.Emit(event.Event{Kind: event.Warning, Subject: folder, Message: "moved to " + to + ": delete them if nobody needs them"})
	}
	return nil
}

func copyTree(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		return files.Copy(filepath.Join(from, name), filepath.Join(to, name))
	})
}
