// Package etcddata inspects, restores and recovers the data directory of the machine's etcd member. It moves old data
// aside instead of deleting it.
package etcddata

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// State reports whether the member's data is present, missing, moved aside, another member's, or never existed. It
// compares the marker files on disk with those that the inventory lists.
func State(m machine.Machine, inv *inventory.Inventory) (node.EtcdDataState, error) {
	marks, err := Markers(m, layout.EtcdMember)
	if err != nil {
		return "", err
	}
	var made []string
	for _, e := range inv.Entries {
		if e.Made && e.ID.IsFileWithPrefix(layout.EtcdMark) {
			made = append(made, filepath.Base(e.ID.Name()))
		}
	}
	ours := func(mark string) bool { return slices.Contains(made, mark) }
	started := func(mark string) bool { // restored data, and that of kubeadm, is in use before etcd records its start
		return ours(mark) && (m.Exists(layout.EtcdMember+"/"+mark+layout.EtcdStarted) ||
			etcd.IsUsed(m.Path(layout.EtcdMember, "snap", "db")))
	}
	switch there := HasLog(m); {
	case there && len(made) > 0 && len(marks) > 0 && !slices.ContainsFunc(marks, ours):
		return node.EtcdDataForeign, nil
	case there: // data without any mark is kubeadm's
		return node.EtcdDataPresent, nil
	case slices.ContainsFunc(marks, started): // only the log is lost
		return node.EtcdDataMissing, nil
	case len(made) == 0 || slices.ContainsFunc(marks, ours):
		return node.NoEtcdData, nil
	}
	for _, place := range []string{AsidePrefix + "*", AsidePrefix + "*/member"} {
		aside, err := Markers(m, filepath.Join(layout.Etcd, place))
		if err != nil {
			return "", err
		}
		if slices.ContainsFunc(aside, ours) {
			return node.EtcdDataAside, nil
		}
	}
	return node.EtcdDataMissing, nil
}

// HasLog reports whether the member's write-ahead log has a file. Without one, etcd would start as a new member.
func HasLog(m machine.Machine) bool {
	list, err := os.ReadDir(m.Path(layout.EtcdWAL))
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist) // a log that cannot be read is not known to be lost
	}
	return slices.ContainsFunc(list, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), ".wal") })
}

// Markers returns the names of the marker files in folder. A marker shows which member the data in its directory
// belongs to. See [layout.EtcdMark].
func Markers(m machine.Machine, folder string) ([]string, error) {
	found, err := filepath.Glob(m.Path(folder, filepath.Base(layout.EtcdMark)+strings.Repeat("[0-9a-f]", 16)))
	for i := range found {
		found[i] = filepath.Base(found[i])
	}
	return found, err
}
