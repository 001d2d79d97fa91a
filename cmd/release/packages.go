package main

import (
	"bytes"
	"context"
	_ "embed" // for the template
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"text/template"
	"time"
)

//go:embed nfpm.yaml
var packageTemplate string

// packages makes a .deb and an .rpm for each architecture of Linux.
func (m *maker) packages(ctx context.Context) error {
	text, err := template.New("nfpm.yaml").Parse(packageTemplate)
	if err != nil {
		return err
	}
	if err := m.helpTexts(ctx); err != nil {
		return err
	}
	for _, platform := range m.platforms {
		arch, linux := strings.CutPrefix(platform, "linux/")
		if !linux {
			continue
		}
		var config bytes.Buffer
		err := text.Execute(&config, map[string]string{
			"Arch": arch, "Version": m.build.Version, "Date": m.date.UTC().Format(time.RFC3339),
			"Program": m.program(platform), "Licenses": filepath.Join(m.dir, licensesFile), "Help": m.scratch,
		})
		if err != nil {
			return err
		}
		path := filepath.Join(m.scratch, "nfpm-"+arch+".yaml")
		if err := os.WriteFile(path, config.Bytes(), 0o600); err != nil {
			return err
		}
		for _, kind := range []string{"deb", "rpm"} {
			target := strings.TrimSuffix(m.archiveName(platform), "tar.gz") + kind
			cmd := exec.CommandContext(ctx, m.nfpm, "package", "--config", path, "--packager", kind, "--target", filepath.Join(m.dir, target))
			if out, err := cmd.CombinedOutput(); err != nil {
				return fmt.Errorf("%s: %w\n%s", target, err, out)
			}
		}
	}
	return nil
}

// helpTexts has the program write its man pages and what shells complete.
func (m *maker) helpTexts(ctx context.Context) error {
	program := m.agent(runtime.GOARCH)
	if out, err := exec.CommandContext(ctx, program, "man", "--out", filepath.Join(m.scratch, "man")).CombinedOutput(); err != nil {
		return fmt.Errorf("man pages: %w\n%s", err, out)
	}
	for _, shell := range []string{"bash", "zsh", "fish"} {
		text, err := exec.CommandContext(ctx, program, "completion", shell).Output()
		if err != nil {
			return fmt.Errorf("completion for %s: %w", shell, err)
		}
		if err := os.WriteFile(filepath.Join(m.scratch, "completion."+shell), text, 0o600); err != nil {
			return err
		}
	}
	return nil
}
