package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle"
)

// bundles builds them with the source tree's own cache, signs them, and notes what they are made of.
func (m *maker) bundles(ctx context.Context) error {
	for _, version := range m.kubernetes {
		name := bundle.FileName(version, runtime.GOARCH)
		plain := filepath.Join(m.scratch, name)
		report, err := bundle.Build(ctx, bundle.Options{Kubernetes: version, Distro: "distro", Cache: filepath.Join("build", "cache"), Output: plain}, event.Discard)
		if err != nil {
			return err
		}
		if report.StalePackages && !m.trial {
			return errors.New("the archive of Debian did not answer, so the images may lack security fixes: try again when it does")
		}
		if err := m.parts.addBundle(name, report); err != nil {
			return err
		}
		if err := m.place(plain, filepath.Join(m.dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// place puts a bundle into the release, signed. It also notes the module that only the manifest names.
func (m *maker) place(from, to string) error {
	b, err := bundle.Open(from)
	if err != nil {
		return err
	}
	defer b.Close()
	if err := m.parts.addLocalPath(filepath.Base(to), b.Manifest().Versions["local-path-provisioner"]); err != nil {
		return err
	}
	if m.unsigned {
		return os.Rename(from, to)
	}
	return b.Sign(to, m.signer)
}
