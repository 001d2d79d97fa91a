package helm

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/sanitize"
)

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
func ParseArchive(packed []byte) (*Archive, error) {
	unzipped, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, fmt.Errorf("it is no .tgz file: %w", err)
	}
	a, entries, size := &Archive{packed: packed, files: map[string][]byte{}}, tar.NewReader(unzipped), int64(0)
	for {
		header, err := entries.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("it is no .tgz file: %w", err)
		}
		if size += 512 + min(header.Size, maxUnpacked); size > maxUnpacked {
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

// MayHaveCRDs reports whether the chart or a subchart has a crds folder. A packaged subchart may have one.
func (a *Archive) MayHaveCRDs() bool {
	for name := range a.files {
		if strings.Contains("/"+name, "/crds/") || strings.HasSuffix(name, ".tgz") {
			return true
		}
	}
	return false
}
