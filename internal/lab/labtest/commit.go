package labtest

import (
	"fmt"
	"os/exec"
	"strings"
)

// Commit runs git and returns the abbreviated commit of the source tree at root. It appends "with uncommitted changes"
// if the code was modified.
func Commit(root string) (string, error) {
	out, err := exec.Command("git", "-C", root, "rev-parse", "--short", "HEAD").Output()
	if err != nil {
		return "", fmt.Errorf("git rev-parse: %w", err)
	}
	changed, err := exec.Command("git", "-C", root, "status", "--porcelain", "--", "*.go", "distro", "templates").Output()
	if err != nil {
		return "", fmt.Errorf("git status: %w", err)
	}
	commit := strings.TrimSpace(string(out))
	if len(changed) > 0 {
		commit += " with uncommitted changes"
	}
	return commit, nil
}
