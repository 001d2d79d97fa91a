package bundle

import (
	"context"
	"fmt"
	"io/fs"
	"os"

	"github.com/opencontainers/go-digest"

	"github.com/slipway/slipway/internal/bundle/compile"
	"github.com/slipway/slipway/internal/node"
)

// crdSource says where the CustomResourceDefinitions of a bundle come from. The zero value means that it has none.
type crdSource struct {
	part  string // its modfile chooses the version of the module
	pkg   string // any package of the module
	files string // pattern of YAML files in the module
}

// recordCRDs adds the recipe's CustomResourceDefinitions to blobs as one YAML stream, and returns their blob.
func (b *builder) recordCRDs(ctx context.Context, blobs blobSet) (node.Blob, error) {
	if b.crds.part == "" {
		return node.Blob{}, nil
	}
	found, err := compile.Compiler{Distro: b.Distro, Arch: b.arch()}.FindPackage(ctx, b.parts[b.crds.part].Part, b.crds.pkg)
	if err != nil {
		return node.Blob{}, err
	}
	module := os.DirFS(found.Module.Dir)
	names, err := fs.Glob(module, b.crds.files)
	if err != nil {
		return node.Blob{}, err
	}
	if len(names) == 0 {
		return node.Blob{}, fmt.Errorf("%s has no CRDs at %s: find them in this version, and correct internal/bundle/recipe.go", found.Module.Dir, b.crds.files)
	}
	var stream []byte
	for _, name := range names {
		text, err := fs.ReadFile(module, name)
		if err != nil {
			return node.Blob{}, fmt.Errorf("read CRDs in %s: %w", found.Module.Dir, err)
		}
		stream = fmt.Appendf(stream, "---\n%s\n", text)
	}
	blobs.addBytes(stream)
	return node.Blob{Digest: digest.FromBytes(stream).String(), Size: int64(len(stream)), MediaType: "application/yaml"}, nil
}

// CRDs returns MetalLB's CustomResourceDefinitions as a YAML stream. [Open] has checked their size and digest.
func (b *Bundle) CRDs() string { return b.crds }
