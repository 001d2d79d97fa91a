package bundle

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/safefile"
)

// CheckRunsHere returns an [AbsentError] unless the bundle's programs can run on this computer.
func (b *Bundle) CheckRunsHere() error {
	if arch := b.manifest.Arch; runtime.GOOS != "linux" || arch != runtime.GOARCH {
		return AbsentError(fmt.Sprintf("the programs in bundle %s are for %s machines with Linux, and this is one of %s with %s",
			b.path, arch, runtime.GOARCH, runtime.GOOS))
	}
	return nil
}

// Unpack writes the bundle's program into the user's cache directory, unless it is there, and returns its path. The
// file is called as, because some programs do what their name says. Unpack refuses a file that other users can change.
func (b *Bundle) Unpack(program, as string) (string, error) {
	p, err := b.Program(program)
	if err != nil {
		return "", err
	}
	caches, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find the folder for %s: %w", as, err)
	}
	path := filepath.Join(caches, "slipway", program+"-"+p.SHA256[:16], as)
	if info, err := os.Stat(path); err == nil && info.Size() == p.Size {
		return path, safefile.Check(path)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}
	file, err := durable.Create(path, 0o500)
	if err != nil {
		return "", err
	}
	defer file.Discard() //nolint:errcheck // nothing is left once it has its name
	if err := b.Extract(p, file); err != nil {
		return "", err
	}
	if err := file.Commit(); err != nil {
		return "", err
	}
	return path, safefile.Check(path)
}
