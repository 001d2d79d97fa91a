package internal_test

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// What outgrows these has outgrown its concept. Tests and fixtures do not count.
const (
	packageLines = 3000
	fileLines    = 300
	typeFields   = 12
	typeMethods  = 30
)

// larger are the exceptions, with their reasons. docs/architecture.md names them, too.
var larger = map[string]string{
	"cmd/slipway":                           "a file for each command",
	"components":                            "a file for each component",
	"components.Input (methods)":            "a method for each component",
	"internal/config":                       "a file for each block of the cluster file",
	"internal/config.draft (methods)":       "a method for each block of the cluster file",
	"internal/client/kube":                  "a file for each question to the API",
	"internal/client/agent.Agent (methods)": "a method for each question to a machine",
	"internal/client/kube.Client (methods)": "a method for each question to the API",
	"bootstrap/fleet.Fleet (methods)":       "what every command needs of the machines",
	"bootstrap/fleet.Machine (methods)":     "what every command needs of one machine",
	"bootstrap/apply.Apply (methods)":       "a method for each phase",
	"internal/config.Cluster (fields)":      "a field for each block of the cluster file",
}

// TestSizes holds packages, files and types to the limits.
func TestSizes(t *testing.T) {
	exceeded := map[string]bool{}
	check := func(what string, is, most int) {
		if is <= most {
			return
		}
		exceeded[what] = true
		if larger[what] == "" {
			t.Errorf("%s has %d, and %d is the limit: find the better cut", what, is, most)
		}
	}
	for name := range found(t) {
		if strings.HasSuffix(name, "test") {
			continue
		}
		files, err := filepath.Glob(filepath.Join("..", name, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		total, methods := 0, map[string]int{}
		for _, path := range files {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			lines := bytes.Count(text, []byte("\n"))
			total += lines
			check(name+"/"+filepath.Base(path), lines, fileLines)
			file, err := parser.ParseFile(token.NewFileSet(), path, text, 0)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(file, func(n ast.Node) bool {
				switch x := n.(type) {
				case *ast.TypeSpec:
					if s, ok := x.Type.(*ast.StructType); ok && !isData(s) {
						check(name+"."+x.Name.Name+" (fields)", s.Fields.NumFields(), typeFields)
					}
				case *ast.FuncDecl:
					if x.Recv != nil {
						methods[receiver(x.Recv.List[0].Type)]++
					}
				}
				return true
			})
		}
		check(name, total, packageLines)
		for typ, n := range methods {
			check(name+"."+typ+" (methods)", n, typeMethods)
		}
	}
	for what := range larger {
		if !exceeded[what] {
			t.Errorf("%s is within the limits by now: it needs no exception", what)
		}
	}
}

// isData tells documents and options, whose fields are all exported, from types that do something.
func isData(s *ast.StructType) bool {
	for _, f := range s.Fields.List {
		for _, n := range f.Names {
			if !n.IsExported() {
				return false
			}
		}
	}
	return true
}

func receiver(e ast.Expr) string {
	switch x := e.(type) {
	case *ast.StarExpr:
		return receiver(x.X)
	case *ast.IndexExpr:
		return receiver(x.X)
	case *ast.Ident:
		return x.Name
	}
	return ""
}
