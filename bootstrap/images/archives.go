package images

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/bundle/imagefile"
)

// Archives are image archives, such as docker save writes, that were opened once for each architecture.
type Archives map[string][]*imagefile.File

// Open opens the named archives for the architectures. It refuses an image that fits none of them. The caller must
// close the result.
func Open(names, architectures []string) (Archives, error) {
	a := Archives{}
	for _, arch := range architectures {
		for _, name := range names {
			f, err := imagefile.Open(name, arch)
			if err != nil {
				return nil, inputError{errors.Join(err, a.Close())}
			}
			a[arch] = append(a[arch], f)
		}
	}
	usable := a.Refs(architectures...)
	for i, f := range a[architectures[0]] {
		for _, ref := range slices.Sorted(maps.Keys(f.Foreign)) {
			if !slices.Contains(usable, ref) {
				wanted := "linux/" + strings.Join(architectures, ",linux/")
				return nil, inputError{errors.Join(fmt.Errorf("%s: %s is for %s, and the machines are %s: save it with --platform %[4]s",
					names[i], ref, f.Foreign[ref], wanted), a.Close())}
			}
		}
	}
	return a, nil
}

// Refs returns the references of the images that fit at least one of the architectures, each once.
func (a Archives) Refs(architectures ...string) (refs []string) {
	for _, arch := range architectures {
		for _, f := range a[arch] {
			for _, i := range f.Images {
				if !slices.Contains(refs, i.Ref) {
					refs = append(refs, i.Ref)
				}
			}
		}
	}
	return refs
}

// Unfit returns the references of the images that the archives have only for other architectures than arch.
func (a Archives) Unfit(arch string) []string {
	fit := a.Refs(arch)
	return slices.DeleteFunc(a.Refs(slices.Sorted(maps.Keys(a))...), func(ref string) bool { return slices.Contains(fit, ref) })
}

// Close closes all files.
func (a Archives) Close() error {
	var errs []error
	for _, files := range a {
		for _, f := range files {
			errs = append(errs, f.Close())
		}
	}
	return errors.Join(errs...)
}
