package record

import (
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// base returns the serial of the last apply that the operator's files build on, if that is known.
func (l *Log) base() (serial int64, known bool) {
	serial, known = l.lastOwnApply()
	return max(serial, l.contained), known || l.contained > 0
}

// lastOwnApply returns the serial that this state directory last applied. known is false for a new directory, and for one
// whose last apply the cluster has forgotten.
func (l *Log) lastOwnApply() (serial int64, known bool) {
	own := l.cursor
	if !own.Applied || own.Serial > l.Last().Serial {
		return 0, false
	}
	other := func(e Entry) bool { return e.Serial == own.Serial && !e.Time.Equal(own.Time) }
	if l.last != nil && slices.ContainsFunc(l.last.entries(), other) {
		return 0, false
	}
	return own.Serial, true
}

// UnseenEntries returns the entries after the last one that the state directory or the checkout knows, oldest first.
func (l *Log) UnseenEntries() []Entry {
	if l.last == nil {
		return nil
	}
	base, _ := l.base()
	return slices.DeleteFunc(l.last.entries(), func(e Entry) bool { return e.Serial <= base })
}

// OthersEntries returns those of [Log.UnseenEntries] that other operators have made.
func (l *Log) OthersEntries() []Entry { return slices.DeleteFunc(l.UnseenEntries(), l.isOwn) }

// isOwn reports whether e comes from this state directory. Such an entry is unseen if its command was killed while it was
// stored, or has not compared the manifests with earlier entries of others.
func (l *Log) isOwn(e Entry) bool {
	return e.Operator == lock.Operator(l.via) || slices.ContainsFunc(l.cursor.Wrote, e.Time.Equal)
}

// AppliedOverSSH returns the entry that has last applied the cluster's settings, if that command ran over SSH, and
// otherwise nil. It reads the record on the connected control planes, and needs no API server.
func AppliedOverSSH(ctx context.Context, via *reach.Reach) (*Entry, error) {
	if via.Certs == nil {
		return nil, nil
	}
	r, _, err := load(ctx, via, nil)
	if err != nil || r == nil {
		return nil, err
	}
	return r.OverSSH, nil
}

// Matches reports whether the last apply has finished, and has applied exactly the settings of in.
func (l *Log) Matches(in Inputs) bool {
	return l.HasState() && !l.Unfinished() && len(in.changed(l.last)) == 0
}

// ChangedSettings returns the keys of the settings in which in differs from the last apply, sorted. The record must
// exist: see [Log.HasState].
func (l *Log) ChangedSettings(in Inputs) []string { return in.changed(l.last) }

// DescribeReverts returns, as sentences, what applying in would undo of the entries of [Log.UnseenEntries]. It leaves out what this
// operator has changed, and the settings whose keys are in confirmed.
//
// A setting is undone if in has one of its earlier values. If this state directory has applied before, any other
// value than the recorded one counts, too: the file may have been edited without the other operator's change.
func (l *Log) DescribeReverts(in Inputs, confirmed ...string) (out []string) {
	since := l.UnseenEntries()
	base, known := l.base()
	// This operator's apply was killed after it had stored its entry, and before it had noted that in the state directory.
	wasKilled := len(since) == 1 && known && l.Unfinished() && l.isOwn(since[0])
	if len(since) == 0 || wasKilled {
		return nil
	}
	undone := map[int64][]string{}
	for _, key := range l.edits(in) {
		s, isVersion := l.last.Settings[key], key == config.VersionSetting
		isOwn := slices.ContainsFunc(since, func(e Entry) bool { return e.Serial == s.Serial && l.isOwn(e) })
		switch {
		case s.Serial <= base, isOwn, slices.Contains(confirmed, key):
		case slices.Contains(s.Past, in.values[key]), known && !isVersion:
			undone[s.Serial] = append(undone[s.Serial], strings.TrimPrefix(key, objectPrefix))
		}
	}
	for _, serial := range slices.Sorted(maps.Keys(undone)) {
		who := fmt.Sprintf("Somebody applied serial %d", serial)
		if i := slices.IndexFunc(since, func(e Entry) bool { return e.Serial == serial }); i >= 0 {
			who = since[i].String()
		}
		out = append(out, who+", and this file undoes these changes: "+
			strings.Join(sanitize.Lines(undone[serial], shownSettings), ", "))
	}
	missesFile := slices.ContainsFunc(l.OthersEntries(), func(e Entry) bool { return e.File != "" })
	if e, earlier := l.superseded(func(e Entry) string { return e.File }, in.digest); earlier && in.objects && missesFile {
		out = append(out, fmt.Sprintf("This file is an earlier one: it was last applied as serial %d, and "+
			"another one since", e.Serial))
	}
	return out
}

// shownSettings is how many settings a sentence of Reverts names.
const shownSettings = 20

// superseded returns the last entry whose field has that value, if a later entry has another one.
func (l *Log) superseded(field func(Entry) string, value string) (e Entry, found bool) {
	later := false
	for _, e := range slices.Backward(l.last.entries()) {
		if field(e) == value {
			return e, later
		}
		later = later || field(e) != ""
	}
	return Entry{}, false
}

// DescribeOlderBundle returns, as a sentence, why m is older than the bundle that was last installed; "" if it is not.
func (l *Log) DescribeOlderBundle(m bundle.Manifest) string {
	if l.last == nil {
		return ""
	}
	var lower []string
	for _, part := range slices.Sorted(maps.Keys(m.Versions)) {
		was, errWas := version.ParseGeneric(l.last.Versions[part])
		now, errNow := version.ParseGeneric(m.Versions[part])
		if errWas == nil && errNow == nil && now.LessThan(was) {
			lower = append(lower, fmt.Sprintf("%s from %s to %s", part, l.last.Versions[part], m.Versions[part]))
		}
	}
	if len(lower) > 0 {
		return "The bundle is older than the installed one, and downgrades " + sanitize.Line(strings.Join(lower, ", "))
	}
	if e, earlier := l.superseded(func(e Entry) string { return e.Bundles[m.Arch] }, m.Digest); earlier && m.Kubernetes == l.last.Kubernetes {
		return fmt.Sprintf("The bundle is older than the installed one: it was last applied as serial %d", e.Serial)
	}
	return ""
}

// GuardRelease returns an error if the Slipway release this is older than the release that last installed a bundle on
// the machines. Unknown releases are not compared.
func (l *Log) GuardRelease(this string) error {
	own, err := version.ParseSemantic(this)
	if err != nil || l.last == nil {
		return nil //nolint:nilerr // a program that was built without git has no release
	}
	for _, e := range slices.Backward(l.last.entries()) {
		if other, err := version.ParseSemantic(e.Slipway); err == nil && len(e.Bundles) > 0 {
			if own.LessThan(other) {
				return exit.Unfit("", fmt.Sprintf("this slipway is release %s, but %s with the newer release %s", this, e,
					sanitize.Line(e.Slipway)), "install that release or a later one; nothing was changed")
			}
			break
		}
	}
	return nil
}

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
	texts   map[string]string // of the cluster file's settings, which hold no secrets
	secrets map[string]string // those of values that git cannot have
}

// NewInputs returns the [Inputs] of via's cluster file, which has that digest. It reads the credentials that the file
// names. objects has the text of each object of the manifests, by ID; it is nil for a command that does not apply
// manifests.
func NewInputs(via *reach.Reach, digest string, objects map[string][]byte) (Inputs, error) {
	in, err := newSettings(via)
	if err != nil {
		return in, err
	}
	in.digest, in.objects = digest, objects != nil
	for id, text := range objects {
		in.add(via.Certs, objectPrefix+id, text)
	}
	credentials, err := desired.ReadCredentials(via)
	if err != nil {
		return in, err
	}
	in.secrets = map[string]string{}
	for name, text := range credentials {
		in.add(via.Certs, name, text)
		in.secrets[name] = in.values[name]
	}
	for name, text := range desired.DescribeFiles(via) {
		in.add(via.Certs, name, text)
	}
	return in, nil
}

// newSettings describes only what the cluster file itself says.
func newSettings(via *reach.Reach) (Inputs, error) {
	settings, err := config.Settings(via.Cluster)
	in := Inputs{values: map[string]string{}, texts: settings}
	for key, text := range settings {
		in.add(via.Certs, key, []byte(text))
	}
	return in, err
}

func (in Inputs) add(keys *pki.Set, key string, text []byte) {
	in.values[key] = hashSetting(keys, key, text)
}

func hashSetting(keys *pki.Set, key string, text []byte) string {
	return hex.EncodeToString(keys.Digest("setting "+key, text)[:6])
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
