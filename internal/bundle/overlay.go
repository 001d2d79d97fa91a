package bundle

import (
	"bytes"
	"context"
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

// goPackage is what go list says of a package.
type goPackage struct {
	ImportPath                      string
	Dir                             string
	GoFiles                         []string
	CgoFiles, SFiles, EmbedPatterns []string
	Module                          struct{ Dir string }
}

// list finds a package as p is compiled with it. Go downloads its module if needed, and checks the module's sum.
func (c compiler) list(ctx context.Context, p Part, pattern string) (goPackage, error) {
	args := slices.Concat([]string{"list", "-find", "-json"}, p.buildFlags(), []string{pattern})
	cmd := c.command(ctx, p, args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return goPackage{}, fmt.Errorf("go list %s in %s: %w\n%s", pattern, cmd.Dir, err, bytes.TrimSpace(stderr.Bytes()))
	}
	var found goPackage
	if err := json.Unmarshal(out, &found); err != nil {
		return goPackage{}, fmt.Errorf("go list %s in %s: %w", pattern, cmd.Dir, err)
	}
	return found, nil
}

// writeOverlay writes the files that make p.Mains importable into dir. It returns the argument for go build -overlay.
// The path of dir does not reach the executable.
func (c compiler) writeOverlay(ctx context.Context, p Part, dir string) (string, error) {
	host, err := c.list(ctx, p, p.Upstream)
	if err != nil {
		return "", err
	}
	files := map[string][]byte{} // by path below host.Dir
	var imports, cases string
	for _, main := range p.Mains {
		found, err := c.list(ctx, p, main)
		if err != nil {
			return "", err
		}
		folder, name := path.Base(main), fmt.Sprintf("main%d", len(files))
		if err := addRenamed(files, folder, found); err != nil {
			return "", err
		}
		imports += fmt.Sprintf("import %s %q\n", name, host.ImportPath+"/"+folder)
		cases += fmt.Sprintf("case %q: %s.Main()\n", main, name)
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

// addRenamed adds the files of a main package to files, below folder. Only their package clause changes. One more file exports main as Main.
func addRenamed(files map[string][]byte, folder string, main goPackage) error {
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
