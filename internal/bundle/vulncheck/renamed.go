package vulncheck

import (
	"path"
	"slices"
	"strings"
)

// overlayModule is distro/addons/upstream. The main packages of other modules are compiled below it: see
// compile.Part.Mains.
const overlayModule = "go.universe.tf/metallb/slipway"

// renamedMain is one of those packages. part is its name in the versions of a bundle's manifest.
type renamedMain struct{ pkg, module, part string }

func renamedMains() []renamedMain {
	const localPath, metalLB = "github.com/rancher/local-path-provisioner", "go.universe.tf/metallb"
	return []renamedMain{
		{localPath, localPath, "local-path-provisioner"},
		{metalLB + "/controller", metalLB, "metallb"},
		{metalLB + "/speaker", metalLB, "metallb"},
	}
}

// restoreMains gives renamed packages the paths that the database knows. It also adds their modules: Go does not record a
// module whose only package is renamed. versions is from the bundle's manifest. An unknown package stays unchecked.
func (p *Program) restoreMains(versions map[string]string) {
	p.unversioned = slices.DeleteFunc(p.unversioned, func(module string) bool { return module == overlayModule })
	mains := renamedMains()
	for i, s := range p.contents.Symbols {
		folder, renamed := strings.CutPrefix(s.Package, overlayModule+"/")
		if !renamed {
			continue
		}
		at := slices.IndexFunc(mains, func(m renamedMain) bool { return path.Base(m.pkg) == folder })
		if at < 0 || versions[mains[at].part] == "" {
			p.unversioned = append(p.unversioned, s.Package)
			continue
		}
		main := mains[at]
		p.contents.Symbols[i].Package = main.pkg
		if !slices.ContainsFunc(p.contents.Modules, func(m moduleVersion) bool { return m.Path == main.module }) {
			p.contents.Modules = append(p.contents.Modules, moduleVersion{main.module, "v" + versions[main.part]})
		}
	}
}
