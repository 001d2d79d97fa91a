package statedir

import (
	"errors"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestGitIgnoresTheDirectory(t *testing.T) {
	project := t.TempDir()
	d, err := Open(filepath.Join(project, ".slipway", "prod"))
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if err := d.Save(create(t, "cp-1")); err != nil {
		t.Fatal(err)
	}
	git := exec.Command("sh", "-c", "git init -q . 2>/dev/null && git add . && git ls-files")
	git.Dir = project
	if staged, err := git.CombinedOutput(); err != nil || len(staged) > 0 {
		t.Errorf("git add stages: %s, %v", staged, err)
	}
}

func TestKeysInMemory(t *testing.T) {
	d, err := Open(filepath.Join(t.TempDir(), "state"))
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	d.KeysInMemory = true
	if err := d.Save(create(t, "cp-1")); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Load(); !errors.Is(err, ErrEmpty) {
		t.Errorf("keys were saved: %v", err)
	}
}
