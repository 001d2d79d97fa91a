package bundle

import (
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/opencontainers/go-digest"
)

// rebuildSuffix ends the version of a Debian package that was compiled again for one architecture.
// https://wiki.debian.org/binNMU
var rebuildSuffix = regexp.MustCompile(`\+b[0-9]+$`)

// sourceVersion returns the part of a Debian package's version that all architectures share.
func sourceVersion(version string) string { return rebuildSuffix.ReplaceAllString(version, "") }

// imageSource returns [Image.Source] for the image that r describes.
func (b *builder) imageSource(r imageRecipe) string {
	text := fmt.Appendln(nil, r.entrypoint)
	for _, l := range r.layers {
		text = fmt.Appendln(text, l.key())
		for _, part := range l.parts {
			text = fmt.Appendln(text, b.parts[part].Source)
		}
		packages := b.roots[l.debian].Versions
		for _, name := range slices.Sorted(maps.Keys(packages)) {
			text = fmt.Appendln(text, name, sourceVersion(packages[name]))
		}
	}
	return digest.FromBytes(text).String()
}

// DifferingParts returns the sorted names of the images whose sources differ between m and other, and of the parts whose
// versions differ. Bundles of two architectures can serve one cluster only if there are none. Added images do not count.
func (m Manifest) DifferingParts(other Manifest) []string {
	type part struct{ name, identity string }
	count := map[part]int{}
	for _, manifest := range []Manifest{m, other} {
		for name, version := range manifest.Versions {
			count[part{name, version}]++
		}
		for _, i := range manifest.Images {
			if !i.Added {
				count[part{i.Name, i.Ref + " " + i.Source}]++
			}
		}
	}
	var names []string
	for p, n := range count {
		if n == 1 {
			names = append(names, p.name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
