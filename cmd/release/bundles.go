package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle"
)

// bundles builds them with the source tree's own cache, signs them, and notes what they are made of.
func (m *maker) bundles(ctx context.Context) error {
	for _, version := range m.kubernetes {
		var made []bundle.Manifest
		for _, arch := range m.architectures {
			manifest, err := m.bundle(ctx, version, arch)
			if err != nil {
				return err
			}
			made = append(made, manifest)
			if parts := made[0].DifferingParts(manifest); len(parts) > 0 {
				return fmt.Errorf("the bundles for %s and %s differ in %s: Debian may have updated a package for only one of them, so try again later",
					made[0].Arch, arch, strings.Join(parts, ", "))
			}
		}
	}
	return nil
}

// bundle builds one bundle and puts it into the release.
func (m *maker) bundle(ctx context.Context, version, arch string) (bundle.Manifest, error) {
	name := bundle.FileName(version, arch)
	report, err := bundle.Build(ctx, bundle.Options{
		Kubernetes: version, Arch: arch, Distro: "distro", Cache: filepath.Join("build", "cache"), Output: filepath.Join(m.scratch, name),
	}, event.Discard)
	if err != nil {
		return bundle.Manifest{}, err
	}
	if report.StalePackages && !m.trial {
		return bundle.Manifest{}, errors.New("the archive of Debian did not answer, so the images may lack security fixes: try again when it does")
	}
	if err := m.parts.addBundle(name, arch, report); err != nil {
		return bundle.Manifest{}, err
	}
	b, err := bundle.Open(report.Path)
	if err != nil {
		return bundle.Manifest{}, err
	}
	defer b.Close()
	return b.Manifest(), m.place(b, filepath.Join(m.dir, name))
}

// place puts a bundle into the release, signed. It also notes the module that only the manifest names.
func (m *maker) place(b *bundle.Bundle, to string) error {
	if err := m.parts.addLocalPath(filepath.Base(to), b.Manifest().Versions["local-path-provisioner"]); err != nil {
		return err
	}
	if m.unsigned {
		return os.Rename(b.Path(), to)
	}
	return b.Sign(to, m.signer)
}
