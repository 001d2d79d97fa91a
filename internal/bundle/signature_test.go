package bundle

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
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

func TestAddedImagesCannotReplaceSignedOnes(t *testing.T) {
	signer := newSigner(t)
	b := open(t, signed(t, signer))
	own, other := b.manifest.Images[0], b.manifest.Images[1]
	add := func(name, ref string) func(*Manifest) {
		return func(m *Manifest) {
			m.Images = append(m.Images, Image{Name: name, Ref: ref, Roles: other.Roles, Added: true, Manifest: other.Manifest, Blobs: other.Blobs})
		}
	}
	const app = "docker.io/team/app:1"
	for name, change := range map[string]func(*Manifest){
		"the name of a signed image":      add(own.Name, app),
		"the name as a reference":         add(own.Name, own.Name),
		"the reference of a signed image": add(own.Ref, own.Ref),
		"the image of the next version":   add(ImageRef(own.Name, "9.9.9"), ImageRef(own.Name, "9.9.9")),
		"the ID of a signed image":        add(own.Blobs[0].Digest, own.Blobs[0].Digest),
		"a workload's pinned image":       add("docker.io/team/app@"+own.Manifest.Digest, "docker.io/team/app@"+own.Manifest.Digest),
		"control characters":              add(app+"\x1b[2J", app+"\x1b[2J"),
		"a signed image marked as added":  func(m *Manifest) { m.Images[0].Name, m.Images[0].Ref, m.Images[0].Added = app, app, true },
		"an image not marked as added":    func(m *Manifest) { add(app, app)(m); m.Images[2].Added = false },
	} {
		if _, err := OpenTrusted(forge(t, b, change), []string{signer.Fingerprint()}, event.Discard); err == nil {
			t.Errorf("%s: the bundle is accepted", name)
		}
	}

	extended := open(t, forge(t, b, add(app, app)))
	if err := CheckTrust(extended, []string{b.manifest.Digest}, event.Discard); err == nil {
		t.Error("the digest of the original is accepted for a bundle with another image")
	}
	for trusted, warns := range map[string]bool{signer.Fingerprint(): true, extended.manifest.Digest: false} {
		var said string
		err := CheckTrust(extended, []string{trusted}, event.SinkFunc(func(e event.Event) { said += e.Message }))
		if err != nil || strings.Contains(said, app) != warns {
			t.Errorf("trusting %s: error %v, warning %q", trusted, err, said)
		}
	}
}
