package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/bundle/compile"
	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/bundle/vulncheck"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// options say what to release.
type options struct {
	keyFile       string
	unsigned      bool
	out           string
	platforms     []string
	architectures []string // of machines
	kubernetes    []string
	onlyBundle    string // version of Kubernetes whose bundle is released alone, or ""
	nfpm          string
	flawPolicy
}

// maker makes one release.
type maker struct {
	options
	signer   *release.Signer
	scratch  string        // folder for what the release is made of
	dir      string        // folder of the release until it is whole
	build    release.Build // the source of everything
	date     time.Time     // of the source, for all that has a date
	parts    parts
	licenses licenses
	checker  *vulncheck.Checker // nil if the check is skipped
	flaws    *vulncheck.Report  // its result
}

// make does every step, and then gives the release's folder its name.
func (m *maker) make(ctx context.Context, log io.Writer) (err error) {
	if err := m.prepare(ctx); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(m.scratch)) }()
	for _, step := range m.steps() {
		begun := time.Now()
		if err := step.do(ctx); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
		fmt.Fprintf(log, "%-20s %s\n", step.name, time.Since(begun).Round(100*time.Millisecond))
	}
	final := filepath.Join(m.out, m.name())
	if m.unsigned { // it is there to be compared with the signed one
		final += "-unsigned"
	}
	if err := os.RemoveAll(final); err != nil { // one of the same commit
		return err
	}
	if err := os.Rename(m.dir, final); err != nil {
		return err
	}
	fmt.Fprintf(log, "\n%s\n", final)
	return nil
}

type step struct {
	name string
	do   func(context.Context) error
}

func (m *maker) steps() []step {
	steps := []step{
		{"compile slipway", m.compile}, // also for a bundle alone: it tells the version of the source
		{"build the bundles", m.bundles},
		{"look for flaws", m.checkFlaws},
		{"write the notes", m.writeNotes},
		{"collect licences", m.writeLicenses},
		{"list the parts", m.writeParts},
	}
	if m.onlyBundle == "" {
		steps = append(steps, step{"pack archives", m.archives}, step{"make packages", m.packages})
	}
	return append(steps, step{"sign", m.sign})
}

// name tells this release from all others. It is the name of its folder.
func (m *maker) name() string {
	name := m.build.Version
	if m.onlyBundle != "" {
		name += "-kubernetes-" + m.onlyBundle
	}
	if m.trial {
		name += "-trial"
	}
	return name
}

// prepare checks all that can be wrong before work begins.
func (m *maker) prepare(ctx context.Context) (err error) {
	if m.signer, err = release.ReadSigner(m.keyFile, m.unsigned); err != nil {
		return err
	}
	if m.onlyBundle != "" {
		m.kubernetes, m.platforms = []string{m.onlyBundle}, nil
	} else if _, err := os.Stat(m.nfpm); err != nil {
		return fmt.Errorf("%w: run it through make release, which installs nfpm", err)
	}
	for _, version := range m.kubernetes {
		if err := kubeversion.Known().Check(version); err != nil {
			return err
		}
	}
	if runtime.GOOS != "linux" || !slices.Contains(m.architectures, runtime.GOARCH) {
		return fmt.Errorf("a release is made on Linux with one of the architectures in --arch, and this is %s/%s", runtime.GOOS, runtime.GOARCH)
	}
	for _, name := range m.architectures {
		if err := cmp.Or(arch.Check(name), compile.CheckCrossTools(name)); err != nil {
			return err
		}
	}
	for _, p := range m.platforms {
		if _, _, ok := strings.Cut(p, "/"); !ok {
			return fmt.Errorf("platform %q: expected a system and an architecture, such as linux/amd64", p)
		}
	}
	if m.checker, err = m.openChecker(ctx); err != nil {
		return err
	}
	if m.out, err = filepath.Abs(m.out); err != nil {
		return err
	}
	if err := os.MkdirAll(m.out, 0o755); err != nil {
		return err
	}
	m.dir = filepath.Join(m.out, "unfinished")
	if err := os.RemoveAll(m.dir); err != nil {
		return err
	}
	if err := os.Mkdir(m.dir, 0o755); err != nil {
		return err
	}
	m.scratch, err = os.MkdirTemp(m.out, "scratch-")
	return err
}
