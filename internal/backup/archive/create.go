package archive

import (
	"crypto"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/klauspost/compress/zstd"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/client/etcd"
)

// Contents is the input of [Create].
type Contents struct {
	Manifest   Manifest          // Create fills in the format, recipients, checksums and signer
	Spec       []byte            // the cluster file, as config.Write returns it
	Secrets    map[string][]byte // key files by their path on a control plane, as pki.Rebuild takes them
	Recipients []Recipient       // who can decrypt Secrets; at least one
	Signer     crypto.Signer     // the cluster's CA key
	Snapshot   string            // path of the file that etcd.Client.Snapshot wrote
}

// Create atomically writes a signed archive to path, with mode 0600, and returns its manifest. It replaces an existing
// file.
func Create(path string, c Contents) (Manifest, error) {
	m, err := create(path, c)
	if err != nil {
		return Manifest{}, fmt.Errorf("write backup %s: %w", path, err)
	}
	return m, nil
}

func create(path string, c Contents) (m Manifest, err error) {
	if err := c.check(); err != nil {
		return m, err
	}
	snapshot, err := os.Open(c.Snapshot)
	if err != nil {
		return m, err
	}
	defer snapshot.Close()
	keys, err := seal(sealed{Files: c.Secrets}, c.Recipients)
	if err != nil {
		return m, err
	}
	if m, err = c.describe(snapshot, keys); err != nil {
		return m, err
	}
	manifest, err := m.encode()
	if err != nil {
		return m, err
	}
	if err := checkReadable(manifest, c.Spec, keys); err != nil {
		return m, fmt.Errorf("it could not be opened again: %w", err)
	}
	signature, err := sign(manifest, c.Signer)
	if err != nil {
		return m, fmt.Errorf("sign it: %w", err)
	}
	out, err := durable.Create(path, 0o600)
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, out.Discard()) }() // nothing where it was put in its place
	for _, e := range []struct {
		name    string
		content []byte
	}{{manifestEntry, manifest}, {signatureEntry, signature}, {specEntry, c.Spec}, {secretsEntry, keys}} {
		if err := writeEntry(out, e.name, e.content); err != nil {
			return m, err
		}
	}
	if err := writeSnapshot(out.File, snapshot); err != nil {
		return m, err
	}
	if err := finish(out.File); err != nil {
		return m, err
	}
	return m, out.Commit()
}

func (c Contents) check() error {
	switch {
	case len(c.Recipients) == 0:
		return errors.New("it names no recipient: nobody could read the keys in it")
	case len(c.Secrets) == 0:
		return errors.New("it is given no keys: nothing could be restored from it alone")
	case len(c.Spec) == 0:
		return errors.New("it is given no declaration of the cluster")
	case c.Signer == nil:
		return errors.New("it is given no key to sign with: nothing would prove who made it")
	}
	return c.Manifest.check()
}

// checkReadable returns an error if [Open] would refuse these entries.
func checkReadable(manifest, spec, keys []byte) error {
	if len(manifest) > maxManifest || len(spec) > maxSpec || len(keys) > maxSecrets {
		return fmt.Errorf("%s, %s and %s have %d, %d and %d bytes, expected at most %d, %d and %d",
			manifestEntry, specEntry, secretsEntry, len(manifest), len(spec), len(keys), maxManifest, maxSpec, maxSecrets)
	}
	_, err := decodeManifest(manifest)
	return err
}

// describe returns the completed manifest. It fails if the snapshot is damaged.
func (c Contents) describe(snapshot *os.File, keys []byte) (m Manifest, err error) {
	m = c.Manifest
	m.Format, m.Taken, m.Recipients = FormatVersion, m.Taken.UTC(), nil
	for _, r := range c.Recipients {
		m.Recipients = append(m.Recipients, r.String())
	}
	m.Sums = Sums{Spec: hexSum(c.Spec), Secrets: hexSum(keys)}
	if m.Signer, err = x509.MarshalPKIXPublicKey(c.Signer.Public()); err != nil {
		return m, err
	}
	size, err := etcd.CheckSnapshot(snapshot)
	if err != nil {
		return m, fmt.Errorf("snapshot %s: %w", c.Snapshot, err)
	}
	sum, err := sumOf(snapshot, size)
	m.Snapshot = Snapshot{Size: size, SHA256: hex.EncodeToString(sum)}
	return m, err
}

func writeEntry(w io.Writer, name string, content []byte) error {
	size := int64(len(content))
	for _, part := range [][]byte{header(name, size), content, make([]byte, padding(size))} {
		if _, err := w.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// writeSnapshot compresses the snapshot directly into out. It writes the tar header afterwards, when the size is known.
func writeSnapshot(out, snapshot *os.File) error {
	at, err := out.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	if _, err := out.Seek(block, io.SeekCurrent); err != nil {
		return err
	}
	if _, err := snapshot.Seek(0, io.SeekStart); err != nil {
		return err
	}
	packer, err := zstd.NewWriter(out)
	if err != nil {
		return err
	}
	if _, err := io.Copy(packer, snapshot); err != nil {
		return errors.Join(err, packer.Close())
	}
	if err := packer.Close(); err != nil {
		return err
	}
	end, err := out.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	size := end - at - block
	if _, err := out.Write(make([]byte, padding(size))); err != nil {
		return err
	}
	_, err = out.WriteAt(header(snapshotEntry, size), at)
	return err
}

// finish appends the checksum trailer to out.
func finish(out *os.File) error {
	size, err := out.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	sum, err := sumOf(out, size)
	if err != nil {
		return err
	}
	_, err = out.Write(trailer(sum))
	return err
}
