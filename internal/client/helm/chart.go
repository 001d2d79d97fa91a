package helm

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/base/sanitize"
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
				"name the archive that this writes: `slipway helm package %s`", path, sanitize.ShellWord(dir))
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

// maxUnpacked limits the size of a chart or of a stored release, in bytes. Helm has the same limit for charts.
const maxUnpacked = 100 << 20

// Metadata is the part of Chart.yaml that names a chart.
type Metadata struct {
	Name    string `json:"name"`
	Version string `json:"version"`
}

// String returns the name and the version as helm list shows them: "traefik-39.0.0".
func (m Metadata) String() string { return sanitize.Line(m.Name + "-" + m.Version) }

// Archive is a packaged chart in memory. A plan and its apply use the same bytes.
type Archive struct {
	Metadata
	// Digest is a hash of the names and contents of the files, short enough for a label. It does not change when the
	// same chart is packaged again.
	Digest string
	packed []byte
	files  map[string][]byte // by path inside the chart
}

// ParseArchive reads a .tgz file of a chart. It writes nothing to disk, and refuses links.
func ParseArchive(packed []byte) (*Archive, error) { return parseArchive(packed, new(int64)) }

// parseArchive is [ParseArchive] for an archive that shares the limit of its size with others. It adds to *unpacked.
func parseArchive(packed []byte, unpacked *int64) (*Archive, error) {
	unzipped, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, fmt.Errorf("it is no .tgz file: %w", err)
	}
	a, entries := &Archive{packed: packed, files: map[string][]byte{}}, tar.NewReader(unzipped)
	for {
		header, err := entries.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("it is no .tgz file: %w", err)
		}
		if *unpacked += 512 + min(header.Size, maxUnpacked); *unpacked > maxUnpacked {
			return nil, fmt.Errorf("it unpacks to more than %d MiB", maxUnpacked>>20)
		}
		if header.Typeflag == tar.TypeDir || header.Typeflag == tar.TypeXGlobalHeader {
			continue
		}
		_, name, _ := strings.Cut(header.Name, "/")
		if header.Typeflag != tar.TypeReg {
			return nil, fmt.Errorf("%q in it is no regular file: make the archive with helm package", name)
		}
		content, err := io.ReadAll(entries)
		if err != nil {
			return nil, fmt.Errorf("it is damaged: %w", err)
		}
		a.files[name] = bytes.TrimPrefix(content, []byte("\ufeff")) // as Helm does
	}
	if err := yaml.Unmarshal(a.files["Chart.yaml"], &a.Metadata); err != nil || a.Name == "" {
		return nil, errors.New("it has no Chart.yaml with a name")
	}
	hash := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(a.files)) {
		fmt.Fprintf(hash, "%q %x\n", name, sha256.Sum256(a.files[name]))
	}
	a.Digest = hex.EncodeToString(hash.Sum(nil)[:24])
	return a, nil
}

// MayLookUp reports whether a template may read objects of the cluster. That of a packaged subchart may.
func (a *Archive) MayLookUp() bool {
	for name, content := range a.files {
		if strings.HasSuffix(name, ".tgz") || strings.Contains("/"+name, "/templates/") && bytes.Contains(content, []byte("lookup")) {
			return true
		}
	}
	return false
}
