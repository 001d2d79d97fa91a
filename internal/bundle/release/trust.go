package release

import (
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/slipway/slipway/internal/base/exit"
)

var trustName = regexp.MustCompile(`^(sha256:[0-9a-f]{64}|SHA256:[A-Za-z0-9+/]{43})$`)

// CheckTrustName returns an error unless name is the whole digest of a bundle or the whole fingerprint of a key.
// A valid name needs no quotes in a shell.
func CheckTrustName(name string) error {
	if trustName.MatchString(name) {
		return nil
	}
	return fmt.Errorf("%.80q is neither a bundle's digest (sha256: and 64 hex digits) nor a key's fingerprint (SHA256: and 43 characters)", name)
}

// Origin identifies a bundle and its signer.
type Origin struct {
	Path   string
	Digest string // of the whole bundle
	Signer string // fingerprint of the key with a valid signature; "" if there is no signature
}

// Check returns [ErrUntrusted] unless the release key has signed the bundle, or trusted holds its digest or its
// signer. trusted must come from the operator, never from a cluster or an archive. A program that was built locally has
// no release key. It accepts every bundle if trusted is empty.
func (o Origin) Check(trusted []string) error {
	key, err := KeyFingerprint()
	switch {
	case err != nil:
		return err
	case key == "" && len(trusted) == 0:
		return nil
	case slices.Contains(trusted, o.Digest):
		return nil
	case o.Signer != "" && (o.Signer == key || slices.Contains(trusted, o.Signer)):
		return nil
	}
	return UntrustedError(o)
}

// ErrUntrusted matches the errors that [UntrustedError] returns.
var ErrUntrusted = errors.New("not trusted")

// UntrustedError returns the error that refuses a bundle which is neither released nor named by the operator.
func UntrustedError(o Origin) error {
	why := "it has no signature"
	if o.Signer != "" {
		why = "it is signed with the unknown key " + o.Signer
	}
	remedy := fmt.Sprintf("use a released bundle, or compare the digest with the one that its builder saw; if they are equal, add this flag:\n"+
		"  --trust-bundle=%[1]s\nor this line to the cluster block of the cluster file:\n  trusted_bundles = [%[1]q]", o.Digest)
	return exit.Errorf(exit.Input, "bundle %s is %w: %s, and neither --trust-bundle nor trusted_bundles names its digest, %s",
		o.Path, ErrUntrusted, why, o.Digest).WithRemedy(remedy)
}
