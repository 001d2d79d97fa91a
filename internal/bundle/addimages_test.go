package bundle_test

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/bundle/bundletest"
	"github.com/slipway/slipway/internal/bundle/imagefile"
	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/client/host/hosttest"
)

// saved opens an archive of [bundletest.WriteImageArchive].
func saved(t *testing.T, name, content string) *imagefile.File {
	t.Helper()
	path := filepath.Join(t.TempDir(), "image.tar")
	bundletest.WriteImageArchive(t, path, name, content)
	f, err := imagefile.Open(path, "amd64")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// TestImagesAreAdded: the bundle is whole with images of the user's in it, and without what a newer one replaces.
func TestImagesAreAdded(t *testing.T) {
	path := filepath.Join(t.TempDir(), "x.bundle")
	bundletest.Write(t, path, "1.30.3", "program")
	for _, content := range []string{"old", "new"} {
		b, err := bundle.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := bundle.AddImages(b, path, saved(t, "team/app:1", content)); err != nil {
			t.Fatal(err)
		}
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
	}
	b, err := bundle.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if err := b.Verify(t.Context(), event.Discard); err != nil {
		t.Error(err)
	}
	m := b.Manifest()
	if len(m.Images) != 1 || m.Images[0].Ref != "docker.io/team/app:1" || !m.Images[0].Added || len(m.Binaries) != 1 {
		t.Errorf("%+v", m)
	}
	if _, err := bundle.AddImages(b, path, saved(t, "slipway.local/kube:v1.30.3", "x")); err == nil || !strings.Contains(err.Error(), "another name") {
		t.Errorf("an image of the cluster's own name: %v", err)
	}
}

func TestAddImagesNeedsNewTrust(t *testing.T) {
	key, _ := hosttest.NewKey(t, t.TempDir(), "key", "ed25519")
	signer, err := release.ReadSigner(key, false)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "x.bundle")
	bundletest.Write(t, path, "1.30.3", "program")
	open := func(trusted ...string) *bundle.Bundle {
		b, err := bundle.OpenTrusted(path, trusted)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = b.Close() })
		return b
	}
	before := open()
	for _, name := range []string{"team/app:1", "team/app:2"} {
		if err := before.Sign(path, signer); err != nil {
			t.Fatal(err)
		}
		// A bundle that gets no image, such as that of another architecture, keeps its signature.
		if _, err := bundle.AddImages(open(signer.Fingerprint()), path); err != nil {
			t.Fatal(err)
		}
		sum, err := bundle.AddImages(open(signer.Fingerprint()), path, saved(t, name, name))
		if err != nil {
			t.Fatal(err)
		}
		earlier := []string{signer.Fingerprint(), before.Manifest().Digest}
		if _, err := bundle.OpenTrusted(path, earlier); !errors.Is(err, release.ErrUntrusted) {
			t.Fatalf("with %s, the earlier key and digest give %v, want a refusal", name, err)
		}
		before = open(sum)
	}
}
