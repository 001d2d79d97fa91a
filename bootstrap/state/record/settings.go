package record

import (
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// pastValues is how many earlier values a Setting keeps.
const pastValues = 8

// objectPrefix starts the keys of the objects in the user's manifests.
const objectPrefix = "object "

// Setting is the history of one setting of the cluster file, or of one object of the manifests.
// Values are keyed hashes, because objects may be secret. "" stands for absent.
type Setting struct {
	Value  string   `json:"value,omitempty"`
	Serial int64    `json:"serial"`         // of the entry that last changed it
	Past   []string `json:"past,omitempty"` // earlier values
}

// Inputs holds keyed hashes of what a command applies: the cluster file's settings, its credentials and the objects of
// its manifests.
type Inputs struct {
	digest  string
	values  map[string]string // as Setting.Value
	objects bool              // the manifests are applied, too
}

// NewInputs returns the [Inputs] of f's cluster file, which has that digest. It reads the credentials that the file
// names. objects has the text of each object of the manifests, by ID; it is nil for a command that does not apply
// manifests.
func NewInputs(f *fleet.Fleet, digest string, objects map[string][]byte) (Inputs, error) {
	in, err := newSettings(f)
	if err != nil {
		return in, err
	}
	in.digest, in.objects = digest, objects != nil
	for id, text := range objects {
		in.add(f.Certs, objectPrefix+id, text)
	}
	credentials, err := desired.ReadCredentials(f)
	for name, text := range credentials {
		in.add(f.Certs, name, text)
	}
	return in, err
}

// newSettings describes only what the cluster file itself says.
func newSettings(f *fleet.Fleet) (Inputs, error) {
	in := Inputs{values: map[string]string{}}
	settings, err := config.Settings(f.Cluster)
	for key, text := range settings {
		in.add(f.Certs, key, []byte(text))
	}
	return in, err
}

func (in Inputs) add(keys *pki.Set, key string, text []byte) {
	in.values[key] = hex.EncodeToString(keys.Digest("setting "+key, text)[:6])
}

// changed returns the keys whose values differ between in and r, sorted.
func (in Inputs) changed(r *Record) (keys []string) {
	for key, s := range r.Settings {
		if s.Value != in.values[key] && (in.objects || !strings.HasPrefix(key, objectPrefix)) {
			keys = append(keys, key)
		}
	}
	for key := range in.values {
		if _, known := r.Settings[key]; !known {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// set gives a setting a new value in the last entry. isNew says that this entry creates the cluster.
func (r *Record) set(key, value string, isNew bool) {
	if r.Settings == nil {
		r.Settings = map[string]Setting{}
	}
	s := r.Settings[key]
	if s.Value == value {
		return
	}
	if !isNew {
		s.Past = append(slices.DeleteFunc(s.Past, func(v string) bool { return v == s.Value }), s.Value)
	}
	r.Settings[key] = Setting{Value: value, Serial: r.Serial, Past: s.Past[max(0, len(s.Past)-pastValues):]}
}

// dropOldSettings forgets the settings that were removed before the history begins.
func (r *Record) dropOldSettings() {
	maps.DeleteFunc(r.Settings, func(_ string, s Setting) bool {
		return s.Value == "" && s.Serial <= r.Serial-historyLength
	})
}
