package etcddata

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
)

// originRecord is the content of the file [originFile].
type originRecord struct {
	ID string `json:"id"`
}

// Origin reports whether the machine has etcd data, whether etcd runs, and which restore or recovery made the data.
func Origin(m machine.Machine) (node.EtcdOrigin, error) {
	var out node.EtcdOrigin
	running, err := pods.ProcessesByName(m, []string{"etcd"})
	if err != nil {
		return out, err
	}
	out.Running = len(running) > 0
	if _, err := os.Stat(m.Path(layout.EtcdMember)); err != nil {
		return out, machine.Ignore(fs.ErrNotExist, err)
	}
	out.HasData = true
	out.ID, err = readOrigin(m.Path(layout.EtcdMember))
	return out, err
}

// readOrigin returns the ID of the restore or recovery that made the data in member, or "" if there is none.
func readOrigin(member string) (id string, err error) {
	text, err := os.ReadFile(filepath.Join(member, originFile))
	if err != nil {
		return "", machine.Ignore(fs.ErrNotExist, err)
	}
	var was originRecord
	if err := json.Unmarshal(text, &was); err != nil {
		return "", fmt.Errorf("%s is damaged: %w", filepath.Join(member, originFile), err)
	}
	return was.ID, nil
}
