package agent

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/client/host"
)

func TestOnlyTheWholeProgramIsInstalled(t *testing.T) {
	t.Run("with this machine's tools", installsProgram)
	t.Run("without openssl", func(t *testing.T) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "openssl"), []byte("#!/bin/sh\nexit 127\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
		installsProgram(t)
	})
}

func installsProgram(t *testing.T) {
	source, program := filepath.Join(t.TempDir(), "slipway"), strings.Repeat("program ", 100_000)
	if err := os.WriteFile(source, []byte(program), 0o755); err != nil {
		t.Fatal(err)
	}
	b, err := BinariesOf(source).For(runtime.GOARCH)
	if err != nil {
		t.Fatal(err)
	}
	a, dir := &Agent{Host: unprivileged{host.NewLocal()}, binary: b}, t.TempDir()
	err = a.install(t.Context(), filepath.Join(dir, "damaged"), "sh", "cat", strings.NewReader(program[1:]))
	if err == nil || !strings.Contains(err.Error(), "exit status 1: the binary arrived damaged") {
		t.Errorf("a damaged program: %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("a damaged program leaves %v, %v", left, err)
	}
	for _, name := range []string{"streamed", "kept", "read again"} {
		to := filepath.Join(dir, name)
		if err := a.uploadProgram(t.Context(), to); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(to); err != nil || string(got) != program {
			t.Errorf("%s: %d bytes, %v", name, len(got), err)
		}
	}
}
