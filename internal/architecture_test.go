// Package internal_test holds the rules that no single package can hold itself.
package internal_test

import (
	"flag"
	"go/build"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const module = "github.com/slipway/slipway"

var update = flag.Bool("update", false, "write imports.txt anew, with the packages in the order that they have there")

// row is one package and those of this module that it may import.
type row struct {
	name string
	may  []string
}

// table is testdata/imports.txt. Imports go one way: a package imports only from rows above its own.
func table(t *testing.T) (rows []row) {
	t.Helper()
	text, err := os.ReadFile("testdata/imports.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		name, may, _ := strings.Cut(line, ":")
		rows = append(rows, row{name, strings.Fields(may)})
	}
	return rows
}

// write makes the table say what packages import. A new package stands above the first that imports it.
func write(t *testing.T, rows []row, packages map[string][]string) []row {
	t.Helper()
	rows = slices.DeleteFunc(rows, func(r row) bool { return packages[r.name] == nil })
	for _, name := range slices.Sorted(maps.Keys(packages)) {
		if slices.ContainsFunc(rows, func(r row) bool { return r.name == name }) {
			continue
		}
		at := slices.IndexFunc(rows, func(r row) bool { return slices.Contains(packages[r.name], module+"/"+name) })
		if at < 0 {
			at = len(rows)
		}
		rows = slices.Insert(rows, at, row{name: name})
	}
	var out strings.Builder
	for i, r := range rows {
		rows[i].may = nil
		for _, imported := range packages[r.name] {
			if name, ours := strings.CutPrefix(imported, module+"/"); ours {
				rows[i].may = append(rows[i].may, name)
			}
		}
		out.WriteString(strings.TrimSpace(r.name+": "+strings.Join(rows[i].may, " ")) + "\n")
	}
	if err := os.WriteFile("testdata/imports.txt", []byte(out.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	return rows
}

// found are this module's packages with their imports, as built for each system that Slipway runs on.
func found(t *testing.T) map[string][]string {
	t.Helper()
	packages, err := readPackages()
	if err != nil {
		t.Fatal(err)
	}
	return maps.Clone(packages)
}

var readPackages = sync.OnceValues(func() (map[string][]string, error) {
	out := map[string][]string{}
	err := filepath.WalkDir("..", func(dir string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		name := strings.TrimPrefix(filepath.ToSlash(dir), "../")
		switch {
		case dir == "..":
			return nil
		case strings.HasPrefix(d.Name(), "."), d.Name() == "testdata", name == "distro", name == "build", name == "bin", name == "test":
			return fs.SkipDir // nested modules, products, and tests of everything
		}
		for _, system := range []string{"linux", "darwin"} {
			context := build.Default
			context.GOOS, context.CgoEnabled = system, false
			p, err := context.ImportDir(dir, 0)
			if len(p.GoFiles) == 0 {
				continue
			}
			if err != nil {
				return err
			}
			out[name] = append(out[name], p.Imports...)
		}
		if imports, ok := out[name]; ok {
			slices.Sort(imports)
			out[name] = slices.Compact(imports)
		}
		return nil
	})
	return out, err
})

func TestImportsGoOneWay(t *testing.T) {
	above, packages, rows := map[string]bool{}, found(t), table(t)
	if *update {
		rows = write(t, rows, packages)
	}
	for _, r := range rows {
		imports, there := packages[r.name]
		if !there {
			t.Errorf("%s is in the table and not in the tree", r.name)
		}
		delete(packages, r.name)
		var ours []string
		for _, imported := range imports {
			if name, is := strings.CutPrefix(imported, module+"/"); is {
				ours = append(ours, name)
			}
		}
		if !slices.Equal(ours, r.may) {
			t.Errorf("%s imports %q, and the table says %q: if that is meant, run go test ./internal -update", r.name, ours, r.may)
		}
		for _, name := range ours {
			if !above[name] && !strings.HasPrefix(name, "distro/") { // another module, which cannot import this one
				t.Errorf("%s imports %s, which does not stand above it", r.name, name)
			}
		}
		above[r.name] = true
	}
	for name := range packages {
		t.Errorf("%s is not in the table: run go test ./internal -update", name)
	}
}

// TestTheManualSaysTheSame: docs/architecture.md says what is in each package, in the same order.
func TestTheManualSaysTheSame(t *testing.T) {
	text, err := os.ReadFile("../docs/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	var told, want []string
	for _, line := range strings.Split(string(text), "\n") {
		if cells := strings.Split(line, "|"); len(cells) == 4 && strings.Contains(cells[1], "`") {
			told = append(told, strings.Trim(cells[1], " `"))
		}
	}
	for _, r := range table(t) {
		if !strings.HasSuffix(r.name, "test") { // which is told of with the package that it tests
			want = append(want, r.name)
		}
	}
	if diff := cmp.Diff(want, told); diff != "" {
		t.Errorf("the packages in docs/architecture.md: %s", diff)
	}
}

// TestOnePackageKnows: what only one package may know of the outside, so that it can be exchanged there.
func TestOnePackageKnows(t *testing.T) {
	for prefix, where := range map[string][]string{
		"github.com/hashicorp/hcl":         {"internal/config/hclfile", "internal/config"},
		"github.com/zclconf/go-cty":        {"internal/config/hclfile", "internal/config"},
		"github.com/cloudflare/cfssl":      {"pki"},
		"filippo.io/age":                   {"internal/backup/archive", "internal/config", "bootstrap/fleet/fleettest"},
		"golang.org/x/crypto/ssh":          {"internal/backup/archive", "internal/client/host", "internal/client/host/hosttest", "internal/lab", "internal/bundle/release", "internal/config"},
		"go.etcd.io/etcd":                  {"internal/client/etcd", "bootstrap/fleet/fleettest", "bootstrap/clustertest"},
		"github.com/minio/minio-go":        {"internal/backup/store", "internal/backup/store/storetest"},
		"github.com/containerd/containerd": {"internal/node/containerd"},
		"github.com/spf13/cobra":           {"cmd/release", "cmd/slipway", "cmd/conformance"},
		"testing":                          {"internal/base/needtest", "internal/backup/archive/archivetest", "internal/client/host/hosttest", "internal/lab/labtest", "internal/bundle/bundletest", "internal/backup/store/storetest", "bootstrap/fleet/fleettest", "bootstrap/clustertest", "internal/node/nodetest", "internal/node/converge/convergetest"},
	} {
		users := map[string]bool{}
		for name, imports := range found(t) {
			for _, imported := range imports {
				if imported == prefix || strings.HasPrefix(imported, prefix+"/") {
					users[name] = true
					if !slices.Contains(where, name) {
						t.Errorf("%s imports %s, which is the business of %s", name, imported, strings.Join(where, " and "))
					}
				}
			}
		}
		for _, name := range where {
			if !users[name] {
				t.Errorf("%s does not import %s any more: this rule watches nothing there", name, prefix)
			}
		}
	}
}

// TestOnlyTheOperatorsFileIsEvaluated: config.Read and config.Load run functions, which read files. Whatever else holds a declaration is for
// config.ReadStored.
func TestOnlyTheOperatorsFileIsEvaluated(t *testing.T) {
	want := []string{"bootstrap/local/join/initconfig.go", "cmd/conformance/machines.go", "cmd/slipway/cluster.go", "cmd/slipway/drillupgrade.go", // each reads what -f names
		"internal/config/scaffold/scaffold.go"} // what the operator has just answered
	var got []string
	for name := range found(t) {
		files, err := filepath.Glob(filepath.Join("..", name, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(file, "_test.go") && regexp.MustCompile(`\bconfig\.(Read|Load)\(`).Match(text) {
				got = append(got, strings.TrimPrefix(filepath.ToSlash(file), "../"))
			}
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("a cluster's file is evaluated in %q, want %q", got, want)
	}
}
