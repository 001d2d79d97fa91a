package bundle

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/opencontainers/go-digest"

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
// A bundle of format 2 has none, which is an error.
func (b *Bundle) Modfiles() (map[string]pin.Files, error) {
	recorded := b.manifest.Modules
	if recorded.Digest == "" {
		return nil, fmt.Errorf("bundle %s does not record its modules: build it with the commit of Slipway that made it", b.path)
	}
	text, err := b.readChecked("list of modules", recorded)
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
