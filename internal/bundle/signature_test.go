package bundle

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/client/host/hosttest"
)

func newSigner(t *testing.T) *release.Signer {
	t.Helper()
	path, _ := hosttest.NewKey(t, t.TempDir(), "key", "ed25519")
	signer, err := release.ReadSigner(path, false)
	if err != nil {
		t.Fatal(err)
	}
	return signer
}

// signed is a bundle that signer has signed.
func signed(t *testing.T, signer *release.Signer) string {
	t.Helper()
	plain, _ := newTiny(t).build(sharedCache)
	path := filepath.Join(t.TempDir(), "signed.bundle")
	if err := open(t, plain).Sign(path, signer); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSignedBundle(t *testing.T) {
	signer := newSigner(t)
	path := signed(t, signer)
	if err := openAndVerify(t, path); err != nil {
		t.Error(err)
	}
	b := open(t, path)
	if want := signer.Fingerprint(); b.Signer() != want {
		t.Errorf("signer %q, want %q", b.Signer(), want)
	}
}

// TestSignatureOfAnotherBundle: what one bundle was signed with is worth nothing in another.
func TestSignatureOfAnotherBundle(t *testing.T) {
	b := open(t, signed(t, newSigner(t)))
	m := b.manifest
	m.Kubernetes = "1.99.0"
	blobs := b.sources()
	var forged bytes.Buffer
	if err := writeArchive(&forged, m, b.signature, blobs); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "forged.bundle")
	if err := os.WriteFile(path, forged.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := Open(path); err == nil || !strings.Contains(err.Error(), "signature is of other contents") {
		t.Errorf("%v, %v", got, err)
	}
}

// forge writes b again with a changed manifest and the old signature.
func forge(t *testing.T, b *Bundle, change func(*Manifest)) string {
	t.Helper()
	m := b.manifest
	m.Images = slices.Clone(m.Images)
	change(&m)
	path := filepath.Join(t.TempDir(), "forged.bundle")
	if err := writeFile(path, func(w io.Writer) error { return writeArchive(w, m, b.signature, b.sources()) }); err != nil {
		t.Fatal(err)
	}
	return path
}

// withImage returns a change that adds the second image again, under another name and reference.
func withImage(name, ref string) func(*Manifest) {
	return func(m *Manifest) {
		image := m.Images[1]
		image.Name, image.Ref, image.Added = name, ref, true
		m.Images = append(m.Images, image)
	}
}

const workloadImage = "docker.io/team/app:1"

// TestSignatureCoversAddedImages: nobody can add an image with the name of a workload's image to a signed bundle.
func TestSignatureCoversAddedImages(t *testing.T) {
	signer := newSigner(t)
	b := open(t, signed(t, signer))
	forged := forge(t, b, withImage(workloadImage, workloadImage))
	_, err := OpenTrusted(forged, []string{signer.Fingerprint()})
	if err == nil || !strings.Contains(err.Error(), "signature is of other contents") {
		t.Errorf("got %v, want an error about the signature", err)
	}
}

func TestAddedImagesCannotReplaceTheClustersOwn(t *testing.T) {
	plain, _ := newTiny(t).build(sharedCache)
	b := open(t, plain)
	own := b.manifest.Images[0]
	next := ImageRef(own.Name, "9.9.9")
	for name, change := range map[string]func(*Manifest){
		"its name":                withImage(own.Name, workloadImage),
		"its name as a reference": withImage(own.Name, own.Name),
		"its reference":           withImage(own.Ref, own.Ref),
		"its next version":        withImage(next, next),
		"its ID":                  withImage(own.Blobs[0].Digest, own.Blobs[0].Digest),
		"control characters":      withImage(workloadImage+"\x1b[2J", workloadImage+"\x1b[2J"),
	} {
		if _, err := Open(forge(t, b, change)); err == nil {
			t.Errorf("%s: the bundle is accepted", name)
		}
	}
	open(t, forge(t, b, withImage(workloadImage, workloadImage))) // a name of its own is accepted
}
