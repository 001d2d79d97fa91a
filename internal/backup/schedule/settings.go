package schedule

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/format"
	"github.com/slipway/slipway/internal/base/layout"
)

// Paths on a control plane: the backup settings, the object store's credentials, and the local [History].
const (
	SettingsPath    = layout.Settings + "/backup.json"
	CredentialsPath = layout.Settings + "/s3-credentials" // in the form of AWS's shared credentials
	HistoryPath     = layout.Home + "/backup/last.json"
)

// SettingsVersion is the format version of [Settings] that this program writes and reads.
const SettingsVersion = 1

// Settings configures scheduled backups on one control plane. It is stored at [SettingsPath] and holds no secrets.
type Settings struct {
	Version    int             `json:"version"`
	Node       string          `json:"node"`
	Etcd       string          `json:"etcd"` // URL of the machine's own member
	Cluster    archive.Cluster `json:"cluster"`
	Kubernetes string          `json:"kubernetes"`       // version declared
	Schedule   string          `json:"schedule"`         // when to back up, as a systemd calendar expression
	Verify     string          `json:"verify,omitempty"` // when to verify, likewise; "" for never
	Retain     int             `json:"retain"`           // how many archives to keep
	Recipients []string        `json:"recipients"`
	Directory  string          `json:"directory"`
	Bucket     *store.Bucket   `json:"s3,omitempty"`
	Spec       string          `json:"spec"` // the cluster file
}

// Encode returns s as JSON for [ReadSettings]. Equal settings give equal bytes.
func (s Settings) Encode() ([]byte, error) {
	s.Version = SettingsVersion
	text, err := json.MarshalIndent(s, "", "  ")
	return append(text, '\n'), err
}

// ReadSettings reads the settings file at path. The error wraps [fs.ErrNotExist] if the machine has no scheduled
// backups.
func ReadSettings(path string) (s Settings, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return s, err
	}
	if err := format.Check(text, "version", SettingsVersion); err != nil {
		return s, fmt.Errorf("%s %w: apply the cluster's file again", path, err)
	}
	in := json.NewDecoder(bytes.NewReader(text))
	in.DisallowUnknownFields()
	if err := in.Decode(&s); err != nil {
		return s, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

// Stores returns the stores that archives are written to: the local directory, and then the bucket if there is one.
// credentials is the path of the bucket's credentials file.
func (s Settings) Stores(credentials string) ([]store.Store, error) {
	out := []store.Store{store.Dir(s.Directory)}
	if s.Bucket == nil {
		return out, nil
	}
	objects, err := store.S3(*s.Bucket, credentials)
	if err != nil {
		return nil, err
	}
	return append(out, objects), nil
}

func (s Settings) recipients() (out []archive.Recipient, err error) {
	for _, text := range s.Recipients {
		r, err := archive.ParseRecipient(text)
		if err != nil {
			return nil, err
		}
		out = append(out, r)
	}
	return out, nil
}
