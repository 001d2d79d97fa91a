package main

import (
	"context"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/slipway/slipway/internal/bundle/compile"
	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/client/agent"
)

// compile makes a slipway for each platform. The machines' one comes first: those for other systems carry it.
func (m *maker) compile(ctx context.Context) error {
	if err := m.goBuild(ctx, machines); err != nil {
		return err
	}
	info, err := buildinfo.ReadFile(m.program(machines))
	if err != nil {
		return err
	}
	if err := m.dateFrom(release.BuildFromInfo(info)); err != nil {
		return err
	}
	others := slices.DeleteFunc(slices.Clone(m.platforms), func(p string) bool { return p == machines })
	if len(others) > 0 {
		overlay, err := m.carry()
		if err != nil {
			return err
		}
		for _, platform := range others {
			if err := m.goBuild(ctx, platform, "-overlay="+overlay); err != nil {
				return err
			}
		}
	}
	for _, platform := range m.platforms {
		if err := m.parts.addProgram("slipway for "+platform, m.archiveName(platform), m.program(platform)); err != nil {
			return err
		}
	}
	return nil
}

// dateFrom gives the release the version and date of its source.
func (m *maker) dateFrom(source release.Build) (err error) {
	m.build = source
	switch {
	case m.trial && source.Commit == "":
		m.build.Version, m.build.Date = "v0.0.0-unknown", "2026-01-01T00:00:00Z"
	case source.Commit == "":
		return errors.New("git does not know the commit: make a release in a clone that belongs to you, or add --trial")
	case source.Changed && !m.trial:
		return errors.New("the source tree has changes since its last commit: commit them, or add --trial")
	}
	m.date, err = time.Parse(time.RFC3339, m.build.Date)
	return err
}

// program is where the slipway for a platform is.
func (m *maker) program(platform string) string {
	return filepath.Join(m.scratch, strings.ReplaceAll(platform, "/", "-"), "slipway")
}

func (m *maker) goBuild(ctx context.Context, platform string, flags ...string) error {
	system, arch, _ := strings.Cut(platform, "/")
	known := exec.CommandContext(ctx, "git", "rev-parse", "HEAD").Run() == nil
	args := append([]string{"build", fmt.Sprintf("-buildvcs=%t", known)}, flags...)
	args = append(args, "-ldflags=-s -w -X github.com/slipway/slipway/internal/bundle/release.key="+m.signer.EncodedPublicKey(),
		"-o", m.program(platform), "./cmd/slipway")
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Env = compile.GoEnv("GOOS="+system, "GOARCH="+arch)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("for %s: %w\n%s", platform, err, out)
	}
	return nil
}

// carry compresses the machines' program, and tells go build by an overlay to find it in the source tree.
func (m *maker) carry() (overlay string, err error) {
	packed := filepath.Join(m.scratch, filepath.Base(agent.EmbeddedPath))
	if err := compress(m.program(machines), packed); err != nil {
		return "", err
	}
	place, err := filepath.Abs(filepath.Join("internal", "client", "agent", agent.EmbeddedPath))
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(map[string]map[string]string{"Replace": {place: packed}})
	if err != nil {
		return "", err
	}
	overlay = filepath.Join(m.scratch, "overlay.json")
	return overlay, os.WriteFile(overlay, text, 0o600)
}

func compress(from, to string) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.Create(to)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	enc, err := zstd.NewWriter(out, zstd.WithEncoderLevel(zstd.SpeedBetterCompression), zstd.WithEncoderConcurrency(1)) // the same bytes everywhere
	if err != nil {
		return err
	}
	if _, err := io.Copy(enc, in); err != nil {
		return err
	}
	return enc.Close()
}
