package fleettest

import (
	"testing"
	"time"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// Rotated returns a copy of certs after the first phases of a rotation of keys: 1 for [pki.Trusting], 2 for
// [pki.Issuing], and 3 for all.
func Rotated(t *testing.T, certs *pki.Set, phases int, keys ...pki.Key) *pki.Set {
	t.Helper()
	certs = certs.Clone()
	begin := func(now time.Time) error {
		return certs.BeginRotation(keys, config.PKI{Algorithm: "ecdsa-p256", CALifetime: 10 * 365 * 24 * time.Hour}, now)
	}
	for _, phase := range []func(time.Time) error{begin, certs.SwitchKeys, certs.FinishRotation}[:phases] {
		if err := phase(time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	return certs
}

// MadeWith returns a change for [NewArchive] that gives the archive the keys certs, and their signature.
func MadeWith(t *testing.T, certs *pki.Set) func(*archive.Contents) {
	t.Helper()
	signer, err := certs.CASigner()
	if err != nil {
		t.Fatal(err)
	}
	return func(c *archive.Contents) {
		c.Secrets, c.Signer, c.Manifest.Keyring = IrreplaceableFiles(certs), signer, schedule.DescribeKeyring(certs)
		c.Secrets[pki.KeyringPath] = certs.Keyring()
	}
}
