package archive

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"filippo.io/age"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
)

// ErrLocked matches the error about an archive that none of the given identities opens.
var ErrLocked = errors.New("no key opens the backup")

// mostRecipients is how many are named in an error.
const mostRecipients = 10

// LockedError returns an [ErrLocked] for the named archive. why says which keys were tried, or why there were none.
func LockedError(name string, m Manifest, why string) error {
	return exit.Errorf(exit.Input, "backup %s: it is encrypted to %s: %s",
		name, strings.Join(sanitize.Lines(m.Recipients, mostRecipients), ", "), why).
		WithRemedy("give the identity of one of these recipients with `--identity FILE`. The cluster's own are in " +
			"pki/backup.key below its state directory, if that has seen the last rotation, and below /etc/kubernetes on each control plane").
		WithKind(ErrLocked)
}

// sealed is the plaintext of secrets.age.
type sealed struct {
	Files map[string][]byte `json:"files"` // by their paths on a control plane
	// An archive that is encrypted whole has all fields of its manifest here, but for the checksums of the entries.
	WholeManifest json.RawMessage `json:"wholeManifest,omitempty"`
	// An unsigned archive has the checksums of its manifest, and perhaps of its cluster file, here.
	Manifest string `json:"manifest,omitempty"`
	Spec     string `json:"spec,omitempty"`
}

// IsLocked reports whether the archive's cluster file and snapshot need [Archive.Unlock].
func (a *Archive) IsLocked() bool { return a.manifest.IsEncrypted() && a.identities == nil }

// Unlock returns the cluster's key files by their path on a control plane, as pki.Rebuild takes them. Afterwards the
// whole manifest, the cluster file and the snapshot can be read. The error is [ErrLocked] if no identity matches a
// recipient. Unlock must not run beside other methods.
//
// Anybody can encrypt to a recipient, so only [Manifest.SignedBy] says who made an archive.
func (a *Archive) Unlock(identities ...Identity) (map[string][]byte, error) {
	text, err := a.decrypt(secretsEntry, a.sealed, identities)
	if err != nil {
		return nil, err
	}
	var s sealed
	if err := json.Unmarshal(text, &s); err != nil || len(s.Files) == 0 {
		return nil, a.damaged("%s does not hold keys as slipway writes them", secretsEntry)
	}
	fits := s.Manifest == a.manifestSum && (s.Spec == "" || s.Spec == hexSum(a.spec))
	if !a.manifest.IsSigned() && !fits {
		return nil, a.damaged("%s is of another backup than the rest: somebody put them together", secretsEntry)
	}
	if !a.IsLocked() {
		return s.Files, nil
	}
	whole, err := decodeManifest(s.WholeManifest)
	if err != nil {
		return nil, a.damaged("%s: %v", secretsEntry, err)
	}
	if whole.Sums = a.manifest.Sums; !reflect.DeepEqual(whole.public(), a.manifest) {
		return nil, a.damaged("%s tells of another backup than %s", secretsEntry, manifestEntry)
	}
	spec, err := a.decrypt(specEntry+encrypted, a.spec, identities)
	if err != nil {
		return nil, err
	}
	a.manifest, a.spec, a.identities = whole, spec, identities
	return s.Files, nil
}

// decrypt returns the plaintext of the entry called name.
func (a *Archive) decrypt(name string, content []byte, identities []Identity) ([]byte, error) {
	if len(identities) == 0 {
		return nil, LockedError(a.path, a.manifest, "no key was found")
	}
	r, err := age.Decrypt(bytes.NewReader(content), identities...)
	if _, none := errors.AsType[*age.NoIdentityMatchError](err); none {
		tried := "the identity that was given is none of them"
		if len(identities) != 1 {
			tried = fmt.Sprintf("none of the %d identities that were tried is among them", len(identities))
		}
		return nil, LockedError(a.path, a.manifest, tried)
	}
	if err == nil {
		content, err = io.ReadAll(r)
	}
	if err != nil {
		return nil, a.damaged("decrypt %s: %v", name, err)
	}
	return content, nil
}
