package compile

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/slipway/slipway/internal/bundle/overlay"
)

// FindPackage runs go list with p's modfile and build tags, and returns the package that pattern names. Go downloads the
// module if needed.
func (c Compiler) FindPackage(ctx context.Context, p Part, pattern string) (overlay.Package, error) {
	out, err := c.list(ctx, p, pattern, append([]string{"-find", "-json"}, p.buildFlags()...))
	if err != nil {
		return overlay.Package{}, err
	}
	var found overlay.Package
	if err := json.Unmarshal(out, &found); err != nil {
		return overlay.Package{}, fmt.Errorf("go list %s in %s: %w", pattern, p.Module(c.Distro).Dir, err)
	}
	return found, nil
}

// writeOverlay writes the overlay for p.Mains into dir. It returns the argument for go build -overlay.
func (c Compiler) writeOverlay(ctx context.Context, p Part, dir string) (string, error) {
	var packages []overlay.Package
	for _, path := range append([]string{p.Upstream}, p.Mains...) {
		found, err := c.FindPackage(ctx, p, path)
		if err != nil {
			return "", err
		}
		packages = append(packages, found)
	}
	return overlay.Write(dir, packages[0], packages[1:])
}
