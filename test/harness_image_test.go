//go:build lab || torture || bench

package test

import (
	"bytes"
	"io"
	"runtime"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/internal/bundle"
)

// imageRef returns the reference of the bundle's image with that name.
func (c *cluster) imageRef(name string) string {
	opened, err := bundle.Open(c.bundle())
	if err != nil {
		c.t.Fatal(err)
	}
	defer opened.Close()
	return desired.Payload(opened.Manifest()).Images[name].Ref
}

// savedImage returns an image with the files of a tar archive, as docker save would write it.
func savedImage(ref string, files []byte, entrypoint ...string) ([]byte, error) {
	tag, err := name.NewTag(ref)
	if err != nil {
		return nil, err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(files)), nil }, tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: runtime.GOOS, Architecture: runtime.GOARCH, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{Entrypoint: entrypoint, Env: []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}},
	})
	if err != nil {
		return nil, err
	}
	if image, err = mutate.AppendLayers(image, layer); err != nil {
		return nil, err
	}
	var saved bytes.Buffer
	err = tarball.Write(tag, image, &saved)
	return saved.Bytes(), err
}
