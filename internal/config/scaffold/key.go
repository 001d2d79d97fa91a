package scaffold

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/internal/config"
)

// KeyPath validates the SSH private key at path, and returns the path to write into a cluster file: absolute, or
// starting with "~/" if the key is below the home directory.
func KeyPath(path string) (string, error) {
	home, err := os.UserHomeDir()
	if err != nil {
		home = "" // then ~ has no meaning
	}
	if below, ok := strings.CutPrefix(path, "~/"); ok && home != "" {
		path = filepath.Join(home, below)
	}
	if path, err = filepath.Abs(path); err != nil {
		return "", err
	}
	if err := config.CheckPrivateKey(path); err != nil {
		return "", err
	}
	if below, ok := strings.CutPrefix(path, home+"/"); ok && home != "" {
		return "~/" + below, nil
	}
	return path, nil
}

// FindDefaultKey returns the path of the first usable key among id_ed25519, id_ecdsa and id_rsa in ~/.ssh, or "" if there is
// none. It also returns "" if ~/.ssh/config exists, because a key in the cluster file would override that.
func FindDefaultKey() string {
	if hasSSHConfig() {
		return ""
	}
	for _, name := range []string{"id_ed25519", "id_ecdsa", "id_rsa"} {
		if path, err := KeyPath("~/.ssh/" + name); err == nil {
			return path
		}
	}
	return ""
}

// DefaultUser returns "root", or "" if ~/.ssh/config exists and may name the user.
func DefaultUser() string {
	if hasSSHConfig() {
		return ""
	}
	return "root"
}

func hasSSHConfig() bool {
	home, err := os.UserHomeDir()
	if err == nil {
		_, err = os.Stat(filepath.Join(home, ".ssh", "config"))
	}
	return err == nil
}
