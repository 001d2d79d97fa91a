package usermanifest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

const configMap = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: plain\n"

func TestKustomize(t *testing.T) {
	objects, problems := read(t, `
-- addons/base/kustomization.yaml --
resources: [plain.yaml]
configMapGenerator:
  - name: made
    files: [text=notes.txt]
-- addons/base/notes.txt --
hello
-- addons/base/plain.yaml --
`+configMap+`
-- addons/prod/kustomization.yml --
namePrefix: prod-
resources: [../base]
`, "addons/prod")
	if problems != "" {
		t.Fatal(problems)
	}
	if len(objects) != 2 || objects[0].GetName() != "prod-plain" || !strings.HasPrefix(objects[1].GetName(), "prod-made-") || objects[1].String() != "addons/prod/kustomization.yml" {
		t.Errorf("got %v", objects)
	}
}

func TestKustomizeHasTheLimitOfAManifest(t *testing.T) {
	large := configMap + "# " + strings.Repeat("x", maxFile)
	_, problems := read(t, "-- a/kustomization.yaml --\nresources: [x.yaml]\n-- a/x.yaml --\n"+large, "a")
	if !strings.Contains(problems, "x.yaml") || !strings.Contains(problems, "larger than 16 MiB") {
		t.Errorf("got %q", problems)
	}
}

// TestMonitoring: the folder that the manual gives to users is taken as it is.
func TestMonitoring(t *testing.T) {
	docs, err := filepath.Abs("../../../docs")
	if err != nil {
		t.Fatal(err)
	}
	objects, problems := Read(docs, []string{filepath.Join(docs, "monitoring")}, filepath.Base)
	if len(objects) != 7 || len(problems) > 0 {
		t.Errorf("%d objects, want 7: %v, %v", len(objects), objects, problems)
	}
}

// TestKustomizeStaysAtHome: nothing is fetched, no program runs, and no path leads out. The test has a server's address nowhere: an attempt to
// reach one would say so in another way.
func TestKustomizeStaysAtHome(t *testing.T) {
	for name, c := range map[string]struct{ kustomization, want string }{
		"file from a URL":   {"resources:\n  - plain.yaml\n  - https://example.com/a.yaml\n", "a/kustomization.yaml line 3: Remote part"},
		"base from git":     {"bases:\n  - github.com/example/repo//base?ref=v1\n", "a/kustomization.yaml line 2: Remote part"},
		"base by SSH":       {"resources: ['git@example.com:a/b']\n", "line 1: Remote part"},
		"component":         {"components: ['ssh://example.com/a/b']\n", "line 1: Remote part"},
		"other letter case": {"Resources: ['HTTPS://example.com/a.yaml']\n", "line 1: Remote part"},
		"dotted capital I":  {"resources: ['gİthub.com/example/repo']\n", "line 1: Remote part"},
		"patch":             {"patches:\n  - path: https://example.com/p.yaml\n", "line 2: Remote part"},
		"old patch":         {"patchesStrategicMerge: ['https://example.com/p.yaml']\n", "line 1: Remote part"},
		"generated":         {"configMapGenerator:\n  - name: x\n    files: ['k=https://example.com/p']\n", "line 3: Remote part"},
		"generated Secret":  {"secretGenerator:\n  - name: x\n    envs: ['https://example.com/p']\n", "line 3: Remote part"},
		"schema":            {"openapi:\n  path: http://example.com/p\n", "line 2: Remote part"},
		"in a base":         {"resources: [inner]\n", "a/inner/kustomization.yaml line 1: Remote part"},
		"Helm":              {"helmCharts:\n  - name: x\n    repo: https://example.com\n", "line 1: Plugin of kustomize"},
		"transformer":       {"transformers: [plain.yaml]\n", "line 1: Plugin of kustomize"},
		"generator":         {"generators:\n  - |-\n    apiVersion: example.com/v1\n    kind: Exec\n    metadata: {name: x}\n", "line 1: Plugin of kustomize"},
		"file outside":      {"resources: [../other.yaml]\n", "a/kustomization.yaml: Kustomize fails"},
		"secret outside":    {"secretGenerator:\n  - name: x\n    files: [../other.yaml]\n", "a/kustomization.yaml: Kustomize fails"},
		"base outside":      {"resources: [../../elsewhere]\n", "line 1: Path leads outside"},
		"unknown field":     {"resource: [plain.yaml]\n", "a/kustomization.yaml: Bad kustomization"},
		"absent file":       {"resources: [absent.yaml]\n", "a/kustomization.yaml: Kustomize fails"},
	} {
		t.Run(name, func(t *testing.T) {
			_, problems := read(t, "-- home/a/kustomization.yaml --\n"+c.kustomization+"-- home/a/plain.yaml --\n"+configMap+"-- home/other.yaml --\n"+configMap+
				"-- home/a/inner/kustomization.yaml --\nresources: ['https://example.com/a.yaml']\n-- elsewhere/kustomization.yaml --\nnamePrefix: x-\n", "home/a")
			if !strings.Contains(problems, c.want) {
				t.Errorf("got %q, want %q", problems, c.want)
			}
		})
	}
}

// TestKustomizeFollowsNoLinkOut: a link inside does not make a folder outside one's own.
func TestKustomizeFollowsNoLinkOut(t *testing.T) {
	outside, home := t.TempDir(), t.TempDir()
	for path, text := range map[string]string{filepath.Join(outside, "kustomization.yaml"): "namePrefix: x-\n", filepath.Join(home, "kustomization.yaml"): "resources: [link]\n"} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(outside, filepath.Join(home, "link")); err != nil {
		t.Fatal(err)
	}
	if _, problems := Read(home, []string{home}, filepath.Base); len(problems) != 1 || problems[0].What != "Path leads outside" {
		t.Errorf("got %v", problems)
	}
}

// TestLinksHideNoKustomization: the kustomization that is inspected is the one that kustomize would use.
func TestLinksHideNoKustomization(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		fmt.Fprint(w, configMap)
	}))
	defer server.Close()
	fetches := "resources: ['" + server.URL + "/a.yaml']\n"
	for name, c := range map[string]struct {
		files        map[string]string
		link, target string
	}{
		"the parent of a linked folder": {map[string]string{
			"a/kustomization.yaml": "resources: [link]\n", "deep/real/kustomization.yaml": "resources: [../base]\n",
			"deep/base/kustomization.yaml": fetches,
		}, "a/link", "../deep/real"},
		"a second file that kustomize passes over": {map[string]string{
			"a/kustomization.yaml": fetches, "harmless": "namePrefix: x-\n",
		}, "a/Kustomization", "../harmless"},
	} {
		t.Run(name, func(t *testing.T) {
			home := t.TempDir()
			for name, text := range c.files {
				path := filepath.Join(home, name)
				if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.Symlink(c.target, filepath.Join(home, c.link)); err != nil {
				t.Fatal(err)
			}
			_, problems := Read(home, []string{filepath.Join(home, "a")}, filepath.Base)
			if n := requests.Swap(0); n > 0 || len(problems) != 1 {
				t.Errorf("%d requests, and the problems %v", n, problems)
			}
		})
	}
}
