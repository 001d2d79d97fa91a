package usermanifest

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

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

// inspectResource refuses a resource file that is too large or has no objects, which kustomize would accept. Kustomize reports all
// other problems of the file.
func (r *reader) inspectResource(path string, info fs.FileInfo) {
	if !info.Mode().IsRegular() {
		return
	}
	if info.Size() > maxFile {
		r.refuseLarge(Place{File: r.shown(path)})
		return
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return
	}
	if !utf8.Valid(text) { // of UTF-16, kustomize reads only the first object
		r.refuse(Place{File: r.shown(path)}, "Not UTF-8", "Kustomize needs that encoding. Save the file with it.")
		return
	}
	if objects, err := resource.NewFactory(nil).SliceFromBytes(text); err == nil && len(objects) == 0 {
		r.refuseEmpty(Place{File: r.shown(path)})
	}
}

// inspect refuses what kustomize would load from elsewhere, and what could run programs, before it runs. It returns the
// kustomization file of a folder. Folders that this one builds on are inspected, too, unless they were seen.
func (r *reader) inspect(dir string, seen map[string]bool) (file string) {
	// Kustomize follows the links in dir before it appends a path such as ../base.
	real, err := filepath.EvalSymlinks(dir)
	if err != nil {
		r.refuse(Place{File: r.shown(dir)}, "Unusable manifest", "It cannot be read: %s.", reason(err))
		return ""
	}
	if seen[real] {
		return ""
	}
	seen[real] = true
	var text []byte
	for _, name := range konfig.RecognizedKustomizationFileNames() {
		content, err := os.ReadFile(filepath.Join(real, name))
		if err != nil {
			continue
		}
		if file != "" { // kustomize may pass over one of them, and use the other
			r.refuse(Place{File: r.shown(file)}, "Bad kustomization", "Its folder also has %s. Keep only one of them.", name)
			return file
		}
		file, text = filepath.Join(dir, name), content
	}
	if file == "" {
		r.refuse(Place{File: r.shown(dir)}, "Not a folder of kustomize", "It has no kustomization.yaml. To apply the files in it, write a pattern: %s.", filepath.Join(r.shown(dir), "*.yaml"))
		return ""
	}
	var k types.Kustomization
	if err := k.Unmarshal(text); err != nil {
		r.refuse(Place{File: r.shown(file)}, "Bad kustomization", "%s.", strings.TrimRight(err.Error(), "."))
		return file
	}
	k.FixKustomization()
	at := func(value string) Place { return Place{File: r.shown(file), Line: lineOf(text, value)} }
	plugins := func(key string, used int) {
		if used > 0 {
			r.refuse(at(key), "Plugin of kustomize", "Slipway runs no plugins. Build the objects yourself, and name the file that you get. For a Helm chart, write a chart block.")
		}
	}
	plugins("generators", len(k.Generators))
	plugins("transformers", len(k.Transformers))
	plugins("validators", len(k.Validators))
	plugins("helm", len(k.HelmCharts)+len(k.HelmChartInflationGenerator))
	bases := slices.Concat(k.Resources, k.Components)
	for _, path := range append(files(k), bases...) {
		if remote(path) {
			r.refuse(at(path), "Remote part of a kustomization", "Slipway loads nothing from elsewhere. Download it, and name the file or folder.")
		}
	}
	for _, path := range bases {
		inner := filepath.Join(real, path)
		info, err := os.Stat(inner)
		if remote(path) || err != nil { // kustomize reports a missing file
			continue
		}
		if !info.IsDir() {
			r.inspectResource(inner, info)
			continue
		}
		if !r.within(inner) {
			r.refuse(at(path), "Path leads outside", "Slipway reads no kustomization outside of the cluster file's folder. Copy it there.")
			continue
		}
		r.inspect(inner, seen)
	}
	return file
}

// files are those that k names, beside its resources and components.
func files(k types.Kustomization) (paths []string) {
	paths = append(append(paths, k.Crds...), k.Configurations...)
	paths = append(paths, k.OpenAPI["path"])
	for _, p := range append(k.Patches, k.PatchesJson6902...) { //nolint:staticcheck // deprecated, and in many files of users
		paths = append(paths, p.Path)
	}
	for _, p := range k.PatchesStrategicMerge { //nolint:staticcheck // as above
		if !strings.Contains(string(p), "\n") { // or else it is the patch itself
			paths = append(paths, string(p))
		}
	}
	for _, p := range k.Replacements {
		paths = append(paths, p.Path)
	}
	var sources []types.KvPairSources
	for _, g := range k.ConfigMapGenerator {
		sources = append(sources, g.KvPairSources)
	}
	for _, g := range k.SecretGenerator {
		sources = append(sources, g.KvPairSources)
	}
	for _, s := range sources {
		paths = append(append(paths, s.EnvSources...), s.EnvSource)
		for _, f := range s.FileSources {
			_, path, named := strings.Cut(f, "=")
			if !named {
				path = f
			}
			paths = append(paths, path)
		}
	}
	return paths
}

// remote reports whether kustomize could take a path for a URL or a git repository.
func remote(path string) bool {
	lower := strings.ToLower(path) // as kustomize does: this makes an i of İ, and (?i) does not
	return regexp.MustCompile(`^(git::|[a-z][a-z0-9+.-]*:|[a-z][a-z0-9-]*@|github\.com/)`).MatchString(lower)
}

// within reports whether path is in the folder of the cluster file, or in the folder of kustomize that the file names,
// wherever links lead.
func (r *reader) within(path string) bool {
	real, err := filepath.EvalSymlinks(path)
	for _, root := range r.roots {
		root, rootErr := filepath.EvalSymlinks(root)
		if err != nil || rootErr != nil {
			continue
		}
		if relative, err := filepath.Rel(root, real); err == nil && filepath.IsLocal(relative) {
			return true
		}
	}
	return false
}

// lineOf is the first line of text that holds value; 0 if there is none.
func lineOf(text []byte, value string) int {
	before, _, found := bytes.Cut(text, []byte(value))
	if !found {
		return 0
	}
	return bytes.Count(before, []byte("\n")) + 1
}
