// Package overlay writes an overlay for go build that makes the main packages of other modules importable.
package overlay

import (
	"encoding/json"
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
)

// Package is what go list -json says of a package.
type Package struct {
	ImportPath                      string
	Dir                             string
	GoFiles                         []string
	CgoFiles, SFiles, EmbedPatterns []string
	Module                          struct{ Dir string }
}

// Write writes an overlay into dir, and returns the argument for go build -overlay. The overlay puts mains below the
// package host, and replaces host's file run.go with one whose Run calls them by their import paths. With -trimpath,
// the path of dir does not reach the executable. A main package that has more than Go files is an error.
func Write(dir string, host Package, mains []Package) (string, error) {
	files := map[string][]byte{} // by path below host.Dir
	var imports, cases string
	for _, main := range mains {
		folder, name := path.Base(main.ImportPath), fmt.Sprintf("main%d", len(files))
		if err := addRenamed(files, folder, main); err != nil {
			return "", err
		}
		imports += fmt.Sprintf("import %s %q\n", name, host.ImportPath+"/"+folder)
		cases += fmt.Sprintf("case %q: %s.Main()\n", main.ImportPath, name)
	}
	files["run.go"] = fmt.Appendf(nil, "package upstream\n%sfunc Run(path string) {\nswitch path {\n%sdefault: panic(\"this executable lacks \" + path)\n}\n}\n", imports, cases)

	replace := map[string]string{}
	for name, text := range files {
		file := filepath.Join(dir, strconv.Itoa(len(replace))+".go")
		if err := os.WriteFile(file, text, 0o644); err != nil {
			return "", err
		}
		replace[filepath.Join(host.Dir, name)] = file
	}
	text, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, text, 0o644)
}

// addRenamed adds the files of a main package to files, below folder. Only their package clause changes. One more file
// exports main as Main.
func addRenamed(files map[string][]byte, folder string, main Package) error {
	if other := slices.Concat(main.CgoFiles, main.SFiles, main.EmbedPatterns); len(other) > 0 {
		return fmt.Errorf("%s needs %v, expected only Go files: make it a part of its own", main.ImportPath, other)
	}
	for _, name := range main.GoFiles {
		file := filepath.Join(main.Dir, name)
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		positions := token.NewFileSet()
		parsed, err := parser.ParseFile(positions, file, text, parser.PackageClauseOnly)
		if err != nil {
			return err
		}
		start := positions.Position(parsed.Name.Pos()).Offset
		files[filepath.Join(folder, name)] = slices.Replace(text, start, start+len(parsed.Name.Name), []byte("program")...)
	}
	files[filepath.Join(folder, "slipway_main.go")] = []byte("package program\n\nfunc Main() { main() }\n")
	return nil
}
