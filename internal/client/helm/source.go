package helm

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// Load returns the chart of c. It packages a folder. It downloads a remote chart once, and keeps it in p.Cache.
func (p Program) Load(ctx context.Context, c config.Chart) (*Archive, error) {
	if c.IsRemote() {
		return p.download(ctx, c)
	}
	a, err := ReadLocal(c)
	if a != nil || err != nil {
		return a, err
	}
	packed, err := p.runForFile(ctx, "package", c.Source)
	if err != nil {
		return nil, err
	}
	return ParseArchive(packed)
}

// ReadLocal checks a local chart without helm. It returns the chart if the source is an archive, and nil for a folder.
func ReadLocal(c config.Chart) (*Archive, error) {
	info, err := os.Stat(c.Source)
	switch {
	case err != nil:
		return nil, errors.New(hclfile.Reason(err))
	case info.IsDir() && c.Digest != "":
		return nil, errors.New("a folder has no digest: remove that attribute")
	case info.IsDir():
		return nil, checkFolder(c.Source)
	case !info.Mode().IsRegular() || info.Size() > maxUnpacked:
		return nil, fmt.Errorf("expected a folder, or a file of at most %d MiB", maxUnpacked>>20)
	}
	packed, err := os.ReadFile(c.Source)
	if err != nil {
		return nil, errors.New(hclfile.Reason(err))
	}
	return parseVerified(packed, c)
}

// parseVerified checks the digest of an archive, and parses it. The digest of an OCI chart is that of its manifest,
// which helm has checked.
func parseVerified(packed []byte, c config.Chart) (*Archive, error) {
	if got := fmt.Sprintf("sha256:%x", sha256.Sum256(packed)); c.Digest != "" && !c.IsOCI() && got != c.Digest {
		return nil, fmt.Errorf("it has the digest %s, expected %s", got, c.Digest)
	}
	return ParseArchive(packed)
}

// checkFolder refuses a link that leaves the folder. Helm would follow it, and store a file such as the operator's SSH
// key in the cluster.
func checkFolder(dir string) error {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(dir, "Chart.yaml")); err != nil {
		return fmt.Errorf("expected a Chart.yaml in it: %s", hclfile.Reason(err))
	}
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Type()&fs.ModeSymlink == 0 {
			return err
		}
		target, err := filepath.EvalSymlinks(path)
		if err != nil || !strings.HasPrefix(target, dir+string(filepath.Separator)) {
			return fmt.Errorf("the link %s does not point into the chart. If that is meant, "+
				"name the archive that this writes: slipway helm package %s", path, dir)
		}
		return nil
	})
}

func (p Program) download(ctx context.Context, c config.Chart) (*Archive, error) {
	path := filepath.Join(p.Cache, strings.TrimPrefix(c.Digest, "sha256:")+".tgz")
	if packed, err := os.ReadFile(path); err == nil {
		if a, err := parseVerified(packed, c); err == nil { // a damaged file is downloaded again
			return a, safefile.Check(path)
		}
	}
	ref := c.Source
	if c.IsOCI() {
		ref += "@" + c.Digest
	}
	packed, err := p.runForFile(ctx, "pull", ref)
	if err != nil {
		return nil, fmt.Errorf("%w. If it needs a login, or this computer is offline, "+
			"get it with helm pull and name the file", err)
	}
	a, err := parseVerified(packed, c)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(p.Cache, 0o700); err != nil {
		return nil, err
	}
	return a, durable.WriteFile(path, packed, 0o600)
}

// runForFile runs a command of helm that writes one archive into its working directory, and returns the archive.
func (p Program) runForFile(ctx context.Context, args ...string) (packed []byte, err error) {
	err = withTempDir(func(home string) error {
		if _, err := p.runIn(ctx, home, Command{Args: args}); err != nil {
			return err
		}
		written, err := fs.Glob(os.DirFS(home), "[^.]*")
		if err != nil {
			return err
		}
		for _, name := range written {
			if info, err := os.Stat(filepath.Join(home, name)); err == nil && info.Mode().IsRegular() {
				packed, err = os.ReadFile(filepath.Join(home, name))
				return err
			}
		}
		return fmt.Errorf("helm %s wrote no archive", args[0])
	})
	return packed, err
}
