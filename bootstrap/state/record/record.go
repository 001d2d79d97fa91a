// Package record keeps what was applied to a cluster in the cluster itself: on every control plane, and in the API.
// The state directory is a cache of it. See docs/decisions/0059-the-cluster-keeps-the-record.md.
package record

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/format"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/pki"
)

// recordFormat is the version of Record that this program reads and writes.
const recordFormat = 1

// historyLength is how many earlier entries a Record keeps.
const historyLength = 100

// Entry describes one command that changed the cluster.
type Entry struct {
	Serial     int64     `json:"serial"` // rises by one with each entry
	Time       time.Time `json:"time"`   // when the command began
	Command    string    `json:"command"`
	Operator   string    `json:"operator"`
	File       string    `json:"file,omitempty"` // keyed digest of the cluster file and its manifests; "" if none was applied
	Slipway    string    `json:"slipway"`        // release
	Kubernetes string    `json:"kubernetes"`
	// Bundles has the digests of the bundles that the command has installed, by architecture.
	Bundles map[string]string `json:"bundles,omitempty"`
}

// String returns one line that says who ran which command, and when.
func (e Entry) String() string {
	return sanitize.Line(fmt.Sprintf("%s ran slipway %s at %s (serial %d)", e.Operator, e.Command,
		e.Time.UTC().Format("2006-01-02 15:04:05 MST"), e.Serial))
}

// Record is what the cluster stores about the commands that changed it: the last entry, the earlier ones, and the
// resulting state and settings.
type Record struct {
	Format  int    `json:"format"`
	Cluster string `json:"cluster"` // ID
	Entry
	Revision   int  `json:"revision"`             // orders the writes of one command
	Unfinished bool `json:"unfinished,omitempty"` // the last apply is running, has failed, or was interrupted

	// State is nil if the record was lost, and only commands without a cluster file have run since.
	State    *State             `json:"state,omitempty"`
	Versions map[string]string  `json:"versions,omitempty"` // of the parts of the bundle, by name
	Settings map[string]Setting `json:"settings,omitempty"`
	History  []Entry            `json:"history,omitempty"` // earlier entries, oldest first
}

// newerThan reports whether r was written after other, which may be nil.
func (r *Record) newerThan(other *Record) bool {
	return other == nil || cmp.Or(cmp.Compare(r.Serial, other.Serial), cmp.Compare(r.Revision, other.Revision),
		r.Time.Compare(other.Time)) > 0
}

// entries returns the history and the last entry, oldest first.
func (r *Record) entries() []Entry { return append(slices.Clone(r.History), r.Entry) }

// envelope is a stored Record. The MAC proves that a holder of the cluster's keys wrote it: others may be allowed to
// write ConfigMaps.
type envelope struct {
	Record json.RawMessage `json:"record"`
	MAC    []byte          `json:"mac"`
}

const macPurpose = "record"

func encode(r *Record, keys *pki.Set) ([]byte, error) {
	text, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	return json.Marshal(envelope{text, keys.MAC(macPurpose, text)})
}

// errFormat says that a holder of the cluster's keys has written a Record of another format.
var errFormat = errors.New("the record has another format")

// decode parses a stored Record. It refuses one that was not written with these keys. For one of another format, the
// error is [errFormat].
func decode(text []byte, keys *pki.Set) (*Record, error) {
	var e envelope
	if err := json.Unmarshal(text, &e); err != nil {
		return nil, fmt.Errorf("it is damaged: %w", err)
	}
	if !keys.CheckMAC(macPurpose, e.Record, e.MAC) {
		return nil, errors.New("it was not written with the keys of this cluster")
	}
	if err := format.Check(e.Record, "format", recordFormat); err != nil {
		return nil, exit.Errorf(exit.Machine, "the cluster's record %w", err).WithKind(errFormat).
			WithRemedy("use the slipway that wrote it; nothing was changed")
	}
	r := new(Record)
	if err := json.Unmarshal(e.Record, r); err != nil {
		return nil, err
	}
	return r, nil
}
