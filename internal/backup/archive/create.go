package archive

import (
	"bytes"
	"crypto"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/wait"
)

// Contents is the input of [Create].
type Contents struct {
	Manifest   Manifest          // Create fills in the format, recipients, checksums and signer
	Spec       []byte            // the cluster file, as config.Write returns it
	Secrets    map[string][]byte // key files by their path on a control plane, as pki.Rebuild takes them
	Recipients []Recipient       // who can decrypt the archive; at least one
	Signer     crypto.Signer     // the cluster's CA key
	// Snapshot writes etcd's snapshot, packed with zstd, and checks it. It sets [Manifest.Snapshot], and may complete the
	// manifest with what else only the snapshot tells: the revisions, the hash and the versions.
	Snapshot func(packed io.Writer, m *Manifest) error
}

// Create atomically writes a signed and encrypted archive to path, with mode 0600, and returns its whole manifest. It
// replaces an existing file. The snapshot is encrypted as it arrives.
func Create(path string, c Contents) (Manifest, error) {
	m, err := create(path, c)
	if err != nil {
		return Manifest{}, fmt.Errorf("write backup %s: %w", path, err)
	}
	return m, nil
}

func create(path string, c Contents) (m Manifest, err error) {
	if m, err = c.describe(); err != nil {
		return m, err
	}
	// The entries before the snapshot describe it, so they are written last, into room that fits any snapshot.
	_, longest, err := c.head(withLongestValues(m), 0)
	if err != nil {
		return m, err
	}
	out, err := durable.Create(path, 0o600)
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, out.Discard()) }() // nothing where it was put in its place
	if _, err := out.Seek(int64(len(longest))+block, io.SeekStart); err != nil {
		return m, err
	}
	size, err := c.writeSnapshot(out, &m)
	if err != nil {
		return m, err
	}
	m, head, err := c.head(m, 0)
	if spare := len(longest) - len(head); err == nil && spare > 0 {
		m, head, err = c.head(m, spare)
	}
	if err != nil {
		return m, err
	}
	if len(head) != len(longest) {
		return m, fmt.Errorf("its first entries have %d bytes, and room for %d", len(head), len(longest))
	}
	if _, err := out.WriteAt(append(head, header(snapshotEntry+encrypted, size)...), 0); err != nil {
		return m, err
	}
	if err := finish(out.File); err != nil {
		return m, err
	}
	return m, out.Commit()
}

// describe returns the fields of the manifest that are known before the snapshot.
func (c Contents) describe() (m Manifest, err error) {
	switch {
	case len(c.Recipients) == 0:
		return m, errors.New("it names no recipient: nobody could read it")
	case len(c.Secrets) == 0:
		return m, errors.New("it is given no keys: nothing could be restored from it alone")
	case len(c.Spec) == 0:
		return m, errors.New("it is given no declaration of the cluster")
	case c.Signer == nil:
		return m, errors.New("it is given no key to sign with: nothing would prove who made it")
	}
	m = c.Manifest
	m.Format, m.Taken, m.Recipients, m.Sums = FormatVersion, m.Taken.UTC(), nil, Sums{}
	for _, r := range c.Recipients {
		m.Recipients = append(m.Recipients, r.String())
	}
	m.Signer, err = x509.MarshalPKIXPublicKey(c.Signer.Public())
	return m, err
}

// withLongestValues returns m with the longest values that a snapshot can give it.
func withLongestValues(m Manifest) Manifest {
	m.Etcd.Revision, m.Etcd.CompactRevision, m.Etcd.HashKV = math.MaxInt64, math.MinInt64, math.MaxUint32
	m.Versions.Kubernetes, m.Versions.Etcd = strings.Repeat("9", longestWord), strings.Repeat("9", longestWord)
	m.Snapshot, m.Sums.Snapshot = Snapshot{Size: maxSnapshot, SHA256: hexSum(nil)}, hexSum(nil)
	return m
}

// head returns the entries before the snapshot, and m with their checksums. It lengthens them by spare bytes, a number
// of whole blocks, with spaces in the manifest. It fails if [Open] or [Archive.Unlock] would refuse them.
func (c Contents) head(m Manifest, spare int) (_ Manifest, entries []byte, err error) {
	snapshotSum := m.Sums.Snapshot
	m.Sums = Sums{} // the encrypted manifest cannot have its own checksum
	whole, err := json.Marshal(m)
	if err != nil {
		return m, nil, err
	}
	if _, err := decodeManifest(whole); err != nil {
		return m, nil, err
	}
	secrets, err := json.Marshal(sealed{Files: c.Secrets, WholeManifest: whole})
	if err != nil {
		return m, nil, err
	}
	if secrets, err = encrypt(secrets, c.Recipients); err != nil {
		return m, nil, err
	}
	spec, err := encrypt(c.Spec, c.Recipients)
	if err != nil {
		return m, nil, err
	}
	m.Sums = Sums{EncryptedSpec: hexSum(spec), Secrets: hexSum(secrets), Snapshot: snapshotSum}
	manifest, err := m.public().encode()
	if err != nil {
		return m, nil, err
	}
	manifest = append(manifest, bytes.Repeat([]byte(" "), spare)...)
	signature, err := sign(manifest, c.Signer)
	if err != nil {
		return m, nil, fmt.Errorf("sign it: %w", err)
	}
	for _, e := range []struct {
		name    string
		content []byte
		most    int
	}{
		{manifestEntry, manifest, maxManifest}, {signatureEntry, signature, maxSignature},
		{specEntry + encrypted, spec, maxSpec}, {secretsEntry, secrets, maxSecrets},
	} {
		size := int64(len(e.content))
		if len(e.content) > e.most {
			return m, nil, fmt.Errorf("it could not be opened again: %s has %d bytes, expected at most %d", e.name, size, e.most)
		}
		entries = slices.Concat(entries, header(e.name, size), e.content, make([]byte, padding(size)))
	}
	return m, entries, nil
}

// writeSnapshot writes the content and the padding of the snapshot's entry, and returns the size of the content. It
// completes m.
func (c Contents) writeSnapshot(out io.Writer, m *Manifest) (int64, error) {
	stored := newDigest()
	encrypter, err := newEncrypter(io.MultiWriter(out, stored), c.Recipients)
	if err != nil {
		return 0, err
	}
	if err := c.Snapshot(encrypter, m); err != nil {
		return 0, err
	}
	if err := encrypter.Close(); err != nil {
		return 0, err
	}
	m.Sums.Snapshot = stored.String()
	_, err = out.Write(make([]byte, padding(stored.size)))
	return stored.size, err
}

// digest counts and hashes what is written to it.
type digest struct {
	hash hash.Hash
	size int64
}

func newDigest() *digest { return &digest{hash: sha256.New()} }

func (d *digest) Write(p []byte) (int, error) {
	d.size += int64(len(p))
	return d.hash.Write(p)
}

// String returns the SHA-256 in hex.
func (d *digest) String() string { return hex.EncodeToString(d.hash.Sum(nil)) }

// finish appends the checksum trailer to out.
func finish(out *os.File) error {
	size, err := out.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	synced := wait.Start(out.Sync) // the disk works while the processor does
	sum, err := sumOf(out, size)
	if err := errors.Join(err, synced()); err != nil {
		return err
	}
	_, err = out.Write(trailer(sum))
	return err
}
