package scaffold

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/internal/config"
)

// KeyPath checks the SSH key at path, and gives the path as the cluster file names it: valid from every folder, and with ~ for the home folder.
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

// UsualKey is the key in ~/.ssh that ssh would try first, "" if there is none.
func UsualKey() string {
	for _, name := range []string{"id_ed25519", "id_ecdsa", "id_rsa"} {
		if path, err := KeyPath("~/.ssh/" + name); err == nil {
			return path
		}
	}
	return ""
}
