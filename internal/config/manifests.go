package config

import (
	"path/filepath"

	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/usermanifest"
)

// ManifestPath is one entry of the manifests attribute: a path to the user's own Kubernetes objects. Only
// [Cluster.ReadManifests] opens the files, so a mistake in them does not block other commands.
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

// ReadManifests reads the Kubernetes objects from the files in c.Manifests. It returns them with one [Objection] for
// each problem in those files.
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

// ManifestAt converts a position in a user's manifest to a source range for an [Objection]. The error then shows the
// line number but not the line, which may hold a secret.
func ManifestAt(p usermanifest.Place) hcl.Range {
	at := hcl.Pos{Line: max(p.Line, 1), Column: 1}
	return hcl.Range{Filename: p.File, Start: at, End: at}
}
