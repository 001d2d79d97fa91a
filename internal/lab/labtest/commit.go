package labtest

import (
	"fmt"
	"os/exec"
	"strings"
)

// Commit names the source tree at root for a page of results: its abbreviated commit, and whether code has changed since. It runs git.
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
