package bundle

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/bundle/pin"
	"github.com/slipway/slipway/internal/node"
)

// recordModules adds the modfiles of all parts to blobs, and returns their blob.
func (b *builder) recordModules(blobs blobSet) (node.Blob, error) {
	files := map[string]pin.Files{}
	for _, p := range b.recipe.parts {
		f, err := p.Module(b.Distro).Read()
		if err != nil {
			return node.Blob{}, err
		}
		files[p.Dir] = f
	}
	text, err := json.Marshal(files)
	if err != nil {
		return node.Blob{}, err
	}
	blobs.addBytes(text)
	return node.Blob{Digest: digest.FromBytes(text).String(), Size: int64(len(text)), MediaType: "application/json"}, nil
}

// Modfiles returns the modfiles that the bundle was compiled with, by their directory in distro. It checks their digest.
func (b *Bundle) Modfiles() (map[string]pin.Files, error) {
	text, err := b.readChecked("list of modules", b.manifest.Modules)
	if err != nil {
		return nil, fmt.Errorf("bundle %s: %w", b.path, err)
	}
	var files map[string]pin.Files
	if err := json.Unmarshal(text, &files); err != nil {
		return nil, fmt.Errorf("bundle %s: its list of modules: %w", b.path, err)
	}
	return files, nil
}

// useRecorded gives each module the modfile that b records. It writes them into the cache.
func (all modules) useRecorded(b *Bundle, cache string) error {
	files, err := b.Modfiles()
	if err != nil {
		return err
	}
	dir, err := cachedDir(cache, digest.Digest(b.manifest.Modules.Digest).Encoded(), func(dir string) error {
		for name := range all {
			if files[name].Mod == "" {
				return fmt.Errorf("bundle %s records no modules for distro/%s: build it with the commit of Slipway that made it", b.path, name)
			}
			for ext, text := range map[string]string{".mod": files[name].Mod, ".sum": files[name].Sum} {
				if err := os.WriteFile(filepath.Join(dir, name+ext), []byte(text), 0o644); err != nil {
					return err
				}
			}
		}
		return nil
	})
	for name, m := range all {
		all[name] = pin.Module{Dir: m.Dir, Modfile: filepath.Join(dir, name+".mod")}
	}
	return err
}

// differences says in a sentence how a bundle that was built again differs from m.
func (m Manifest) differences(again Manifest) string {
	if m.Digest == again.Digest {
		return "It is the same as the original."
	}
	var names []string
	for _, b := range m.Binaries {
		if !slices.ContainsFunc(again.Binaries, func(o Binary) bool { return o.Name == b.Name && o.SHA256 == b.SHA256 }) {
			names = append(names, "binary "+b.Name)
		}
	}
	for _, i := range m.Images {
		if !slices.ContainsFunc(again.Images, func(o Image) bool { return o.Manifest.Digest == i.Manifest.Digest }) {
			names = append(names, "image "+i.Name)
		}
	}
	return fmt.Sprintf("It DIFFERS from the original in %s. The original was compiled with %s, and this one with %s.",
		sanitize.Line(cmp.Or(strings.Join(names, ", "), "its manifest")), sanitize.Line(m.Go), again.Go)
}

func sameFile(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(first, second)
}
