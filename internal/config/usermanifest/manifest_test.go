package usermanifest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"
)

// read reads paths in a folder with the files of an archive. The cluster file would lie there, or in the folder home. It returns objects and problems as text, one a line.
func read(t *testing.T, archive string, paths ...string) (objects []Object, problems string) {
	t.Helper()
	dir := t.TempDir()
	for _, f := range txtar.Parse([]byte(archive)).Files {
		path := filepath.Join(dir, f.Name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, f.Data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for i := range paths {
		paths[i] = filepath.Join(dir, paths[i])
	}
	home := dir
	if _, err := os.Stat(filepath.Join(dir, "home")); err == nil {
		home = filepath.Join(dir, "home")
	}
	objects, found := Read(home, paths, func(path string) string { return strings.TrimPrefix(path, dir+"/") })
	for _, p := range found {
		if strings.Contains(p.To, "hunter2") {
			t.Errorf("a secret is told: %s", p.To)
		}
		problems += fmt.Sprintf("%d %s: %s: %s\n", p.Path, p.Place, p.What, strings.ReplaceAll(p.To, dir, "$DIR"))
	}
	return objects, problems
}

func TestProblems(t *testing.T) {
	for name, c := range map[string]struct{ archive, want string }{
		"syntax":        {"-- a.yaml --\n# a comment\n---\n\nkind: [\n", "a.yaml line 4: Invalid YAML"},
		"key twice":     {"-- a.yaml --\nkind: A\nkind: B\n", "a.yaml line 2: Invalid YAML"},
		"anchor":        {"-- a.yaml --\napiVersion: v1\nkind: Secret\nmetadata: {name: a}\nstringData:\n  password: *hunter2\n", "Invalid YAML"},
		"no object":     {"-- a.yaml --\n- a\n", "a.yaml line 1: Not an object"},
		"no kind":       {"-- a.yaml --\n\n---\nmetadata: {name: a}\n", "a.yaml line 3: Object without a kind"},
		"no version":    {"-- a.yaml --\nkind: Secret\nmetadata: {name: a}\n", "a.yaml line 1: Object without an apiVersion"},
		"no name":       {"-- a.yaml --\napiVersion: v1\nkind: Secret\n", "a.yaml line 1: Object without a name"},
		"name to come":  {"-- a.yaml --\napiVersion: v1\nkind: Pod\nmetadata:\n  generateName: a-\n", "a.yaml line 4: Object without a name"},
		"unknown field": {"-- a.yaml --\napiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: a\nspec:\n  replica: 1\n", `a.yaml line 6: Bad Deployment: a: unknown field "spec.replica"`},
		"wrong type":    {"-- a.yaml --\napiVersion: v1\nkind: Secret\nmetadata:\n  name: a\nstringData:\n  password: 5\n", "a.yaml line 5: Bad Secret: a: cannot unmarshal number"},
		"twice": {"-- a.yaml --\napiVersion: v1\nkind: Secret\nmetadata: {name: a}\n-- b.yaml --\n---\napiVersion: v1\nkind: Secret\nmetadata: {name: a, namespace: default}\n",
			"b.yaml line 2: Object declared twice: Secret a is declared in a.yaml line 1, too."},
		"kustomization": {"-- kustomization.yaml --\n", "kustomization.yaml: Part of a kustomize folder"},
	} {
		t.Run(name, func(t *testing.T) {
			_, problems := read(t, c.archive, "*.yaml")
			if !strings.Contains(problems, c.want) || strings.Count(problems, "\n") != 1 {
				t.Errorf("got %q, want %q", problems, c.want)
			}
		})
	}
}

func TestPathsThatLeadNowhere(t *testing.T) {
	_, problems := read(t, "-- notes.txt --\n-- .hidden.yaml --\n-- plain/a.yaml --\n", "*.yaml", "[", "*.txt", "plain")
	for i, want := range []string{"0 : No manifests there", "1 : Bad pattern", "2 notes.txt: Not a manifest", "3 plain"} {
		if !strings.HasPrefix(strings.Split(problems, "\n")[i], want) {
			t.Errorf("got %q, want %q in line %d", problems, want, i)
		}
	}
}

// TestObjects: lists are taken apart, a file counts once, and the server's own fields go.
func TestObjects(t *testing.T) {
	objects, problems := read(t, `
-- a.yaml --
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Secret
    metadata: {name: one, uid: x, resourceVersion: "7", managedFields: []}
    data: {kept: a2VwdA==}
    stringData: {password: hunter2}
  - {apiVersion: example.com/v1, kind: Thing, metadata: {name: two, namespace: a}, status: {ready: true}, spec: {any: [1, 2.5]}}
--- # the next
apiVersion: v1
kind: Namespace
metadata:
  name: a
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: all}
aggregationRule: {clusterRoleSelectors: [{matchLabels: {a: b}}]}
rules: []
-- b.json --
{"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "c"}}
`, "*.yaml", "a.yaml", "b.json")
	if problems != "" {
		t.Fatal(problems)
	}
	var got []string
	for _, o := range objects {
		got = append(got, Key(o.Unstructured)+" "+o.String())
	}
	if diff := cmp.Diff([]string{"Secret /one a.yaml line 1", "Thing.example.com a/two a.yaml line 1", "Namespace /a a.yaml line 11", "ClusterRole.rbac.authorization.k8s.io /all a.yaml line 16", "ServiceAccount /c b.json line 1"}, got); diff != "" {
		t.Error(diff)
	}
	want := map[string]any{"apiVersion": "v1", "kind": "Secret", "metadata": map[string]any{"name": "one"}, "data": map[string]any{"kept": "a2VwdA==", "password": "aHVudGVyMg=="}}
	if diff := cmp.Diff(want, objects[0].Object); diff != "" {
		t.Error(diff)
	}
	if _, there := objects[1].Object["status"]; there {
		t.Error("a status was kept")
	}
	if _, there := objects[3].Object["rules"]; there {
		t.Error("rules were kept that Kubernetes fills in")
	}
}

// TestFilesWithoutObjects: such a file is refused by name, also beside good ones and as an input of kustomize.
func TestFilesWithoutObjects(t *testing.T) {
	for name, text := range map[string]string{
		"empty": "", "blank": " \n\n", "comments": "# Source: chart/a.yaml\n", "separators": "---\n# a\n---\n...\n",
		"null": "null\n", "byte order mark": "\xef\xbb\xbf\n", "empty map": "{}\n", "empty array": "[]\n",
		"empty list":         "apiVersion: v1\nkind: List\nitems: []\n",
		"list without items": "apiVersion: v1\nkind: List\nitems:\n",
		"list of lists":      "apiVersion: v1\nkind: List\nitems: [{apiVersion: v1, kind: List, items: []}]\n",
	} {
		files := "-- a/good.yaml --\n" + configMap + "-- a/x.yaml --\n" + text
		if _, problems := read(t, files, "a/*.yaml"); !strings.HasPrefix(problems, "0 a/x.yaml") {
			t.Errorf("%s: got %q", name, problems)
		}
		files += "-- a/kustomization.yaml --\nresources: [good.yaml, x.yaml]\n-- b/kustomization.yaml --\nresources: [../a]\n"
		if _, problems := read(t, files, "b"); !strings.Contains(problems, "x.yaml") {
			t.Errorf("%s, in a kustomization: got %q", name, problems)
		}
	}
	_, problems := read(t, "-- a/kustomization.yaml --\nnamespace: a\nresources: []\n", "a")
	if !strings.Contains(problems, "a/kustomization.yaml: Manifest without objects") {
		t.Errorf("a kustomization that builds nothing: got %q", problems)
	}
}
