package usermanifest

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sigs.k8s.io/kustomize/api/konfig"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/api/resource"
	"sigs.k8s.io/kustomize/api/types"
	"sigs.k8s.io/kustomize/kyaml/filesys"
)

func isKustomization(path string) bool {
	return slices.Contains(konfig.RecognizedKustomizationFileNames(), filepath.Base(path))
}

// folder builds a folder as kubectl kustomize does. Files must be in the folder of the kustomization that names them.
func (r *reader) folder(path string) {
	wrong := len(r.problems)
	r.roots = []string{r.home, path}
	file := r.inspect(path, map[string]bool{})
	if len(r.problems) > wrong {
		return
	}
	at := Place{File: r.shown(file)}
	options := krusty.MakeDefaultOptions()
	options.LoadRestrictions, options.PluginConfig = types.LoadRestrictionsRootOnly, types.DisabledPluginConfig()
	built, err := krusty.MakeKustomizer(options).Run(filesys.MakeFsOnDisk(), path)
	if err != nil {
		r.refuse(at, "Kustomize fails", "%s.", strings.ReplaceAll(strings.TrimRight(err.Error(), ".\n"), filepath.Dir(path)+"/", ""))
		return
	}
	r.requireObjects(at, func() {
		for _, o := range built.Resources() {
			text, err := o.AsYAML()
			if err != nil {
				r.refuse(at, "Kustomize fails", "%s: %s.", o.GetName(), err)
				continue
			}
			r.document(document{file: at.File, text: text})
		}
	})
}

// inspectResource refuses a resource file without objects, which kustomize would accept. Kustomize reports all
// other problems of the file.
func (r *reader) inspectResource(path string, info fs.FileInfo) {
	if !info.Mode().IsRegular() || info.Size() > maxFile {
		return
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return
	}
	if objects, err := resource.NewFactory(nil).SliceFromBytes(text); err == nil && len(objects) == 0 {
		r.refuseEmpty(Place{File: r.shown(path)})
	}
}
