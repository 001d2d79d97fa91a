package config

import (
	"path/filepath"

	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/usermanifest"
)

// ManifestPath is an entry of manifests: files of the user's own objects. Only ReadManifests looks at them, so that a mistake there keeps nobody
// from a command that has no use for them.
type ManifestPath struct {
	Path string // absolute; a file, a pattern for files, or a folder of kustomize
	At   hcl.Range
}

func readManifests(s hclfile.Section) (paths []ManifestPath) {
	entries, _ := s.List("manifests")
	for _, e := range entries {
		path, err := s.Path(e.Value)
		if err != nil {
			s.Errorf(e.At, "Bad path in manifests", "Expected files, such as addons/*.yaml, or a folder of kustomize, but %s.", err)
			continue
		}
		paths = append(paths, ManifestPath{path, e.At})
	}
	return paths
}

// ReadManifests reads the objects in the user's manifests, and says what is wrong with them.
func (c *Cluster) ReadManifests() ([]usermanifest.Object, []Objection) {
	dir, err := filepath.Abs(filepath.Dir(c.File))
	if err != nil { // the working directory is gone
		dir = filepath.Dir(c.File)
	}
	var paths []string
	for _, p := range c.Manifests {
		paths = append(paths, p.Path)
	}
	objects, problems := usermanifest.Read(dir, paths, func(path string) string {
		if relative, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(relative) {
			return filepath.Join(filepath.Dir(c.File), relative)
		}
		return path
	})
	var objections []Objection
	for _, p := range problems {
		at := ManifestAt(p.Place)
		if p.File == "" {
			at = c.Manifests[p.Path].At
		}
		objections = append(objections, Objection{At: at, Summary: p.What, Detail: p.To})
	}
	return objects, objections
}

// ManifestAt is a place in a manifest, for an Objection. The error shows its line number and not the line, which may hold a secret.
func ManifestAt(p usermanifest.Place) hcl.Range {
	at := hcl.Pos{Line: max(p.Line, 1), Column: 1}
	return hcl.Range{Filename: p.File, Start: at, End: at}
}
