package bundle

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle/release"
)

const (
	signatureEntry = manifestEntry + ".sig"
	maxSignature   = 64 << 10

	// signedAs is the signature's namespace, which ssh-keygen calls -n.
	signedAs = "slipway-bundle"
)

// readSignature checks the signature against the manifest, which names everything else by digest.
func (b *Bundle) readSignature(entry io.Reader, size int64) error {
	if size > maxSignature {
		return fmt.Errorf("%s has %d bytes, which no signature has", signatureEntry, size)
	}
	text, err := io.ReadAll(entry)
	if err != nil {
		return fmt.Errorf("is cut off within %s; copy it again", signatureEntry)
	}
	manifest, err := b.manifest.signedText()
	if err != nil {
		return err
	}
	signer, err := release.VerifySignature(signedAs, manifest, text)
	if err != nil {
		return fmt.Errorf("%s: %w: get the bundle again from where it was released", signatureEntry, err)
	}
	b.signature, b.signer = text, signer
	return nil
}

// Signer returns the fingerprint of the key that signed the bundle, or "" if the bundle is unsigned.
func (b *Bundle) Signer() string { return b.signer }

// OpenTrusted opens a bundle whose programs are to be installed or run. It is [Open] followed by [CheckTrust].
func OpenTrusted(path string, trusted []string, sink event.Sink) (*Bundle, error) {
	b, err := Open(path)
	if err != nil {
		return nil, err
	}
	if err := CheckTrust(b, trusted, sink); err != nil {
		_ = b.Close() // read only
		return nil, err
	}
	return b, nil
}

// CheckTrust returns [release.ErrUntrusted] unless b is released, or trusted names its digest or its signer: see
// [release.Origin.Check]. It warns of added images that neither the signature nor a trusted digest covers.
//
// The result holds for as long as b is open, even if the file changes: b keeps the manifest in memory, and every blob
// is compared with its digest before it is used.
func CheckTrust(b *Bundle, trusted []string, sink event.Sink) error {
	if err := (release.Origin{Path: b.path, Digest: b.manifest.Digest, Signer: b.signer}).Check(trusted); err != nil {
		return err
	}
	if added := b.manifest.AddedImages(); b.signer != "" && len(added) > 0 && !slices.Contains(trusted, b.manifest.Digest) {
		for _, i := range b.manifest.Images {
			// containerd finds an image by its name, even if the name has a digest. So this one could replace a pinned
			// image.
			if _, pinned, ok := strings.Cut(i.Ref, "@"); ok && i.Added && pinned != i.Manifest.Digest {
				return fmt.Errorf("the added image %s has another digest than its name says, so the bundle counts as unsigned: %w",
					i.Ref, release.UntrustedError(release.Origin{Path: b.path, Digest: b.manifest.Digest}))
			}
		}
		sink.Emit(event.Event{Kind: event.Warning, Message: fmt.Sprintf(
			"the signature of bundle %s does not cover its added images: %s. If you added them, name the bundle's digest in trusted_bundles or with --trusted-bundles: %s",
			b.path, strings.Join(added, ", "), b.manifest.Digest)})
	}
	return nil
}

// signedText returns what a signature covers: the manifest as it was before images were added.
func (m Manifest) signedText() ([]byte, error) {
	all := m.Images
	m.Images = nil
	for _, i := range all {
		if !i.Added {
			m.Images = append(m.Images, i)
		}
	}
	return seal(m)
}

// Sign writes a copy of the bundle to path, signed by signer. The new signature replaces any earlier one.
func (b *Bundle) Sign(path string, signer *release.Signer) error {
	manifest, err := b.manifest.signedText()
	if err != nil {
		return err
	}
	signature, err := signer.Sign(signedAs, manifest)
	if err != nil {
		return fmt.Errorf("sign bundle %s: %w", b.path, err)
	}
	if len(signature) > maxSignature {
		return errors.New("the signature is too long: use another kind of key, such as ed25519")
	}
	return writeFile(path, func(w io.Writer) error { return writeArchive(w, b.manifest, signature, b.sources()) })
}
