package bundle

import (
	"slices"
	"testing"

	"github.com/slipway/slipway/internal/bundle/compile"
	"github.com/slipway/slipway/internal/bundle/debian"
)

func TestDifferingParts(t *testing.T) {
	manifest := func(source, library string) (m Manifest) {
		b := builder{
			parts: map[string]compile.Executable{"hello": {Source: source}},
			roots: map[string]debian.Root{"tools": {Versions: map[string]string{"libc6": library}}},
		}
		for _, r := range (tiny{}).recipe().images {
			m.Images = append(m.Images, Image{Name: r.name, Source: b.imageSource(r)})
		}
		m.Images = append(m.Images, Image{Name: source + library, Added: true})
		return m
	}
	for name, test := range map[string]struct {
		other Manifest
		want  []string
	}{
		"a rebuilt package": {manifest("a", "2.36-9+b2"), nil},
		"a security update": {manifest("a", "2.36-9+deb12u1"), []string{"tools"}},
		"other code":        {manifest("b", "2.36-9"), []string{"hello", "tools"}},
	} {
		if got := manifest("a", "2.36-9").DifferingParts(test.other); !slices.Equal(got, test.want) {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}
