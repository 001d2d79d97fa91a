package helm

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/config"
)

// pack returns the archive of a chart with more files, given as pairs of name and content.
func pack(t *testing.T, files ...string) *Archive {
	t.Helper()
	var packed bytes.Buffer
	zip := gzip.NewWriter(&packed)
	out := tar.NewWriter(zip)
	files = append(files, "Chart.yaml", "name: web\nversion: 1.0.0")
	for i := 0; i < len(files); i += 2 {
		err := out.WriteHeader(&tar.Header{Name: "web/" + files[i], Size: int64(len(files[i+1]))})
		if _, failed := out.Write([]byte(files[i+1])); err != nil || failed != nil {
			t.Fatal(err, failed)
		}
	}
	if err := errors.Join(out.Close(), zip.Close()); err != nil {
		t.Fatal(err)
	}
	a, err := ParseArchive(packed.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestSubchartsAreLimited(t *testing.T) {
	a := pack(t, "crds/a.yaml", "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: a}}")
	for range maxNesting {
		a = pack(t, "charts/a.tgz", string(a.packed))
	}
	if crds, err := a.CRDs(); len(crds) != 1 {
		t.Errorf("got %d CRDs and %v, want the innermost one", len(crds), err)
	}
	large := string(pack(t, "zeros", string(make([]byte, maxUnpacked/2))).packed)
	for want, a := range map[string]*Archive{
		"nested more than":     pack(t, "charts/a.tgz", string(a.packed)),
		"unpacks to more than": pack(t, "charts/a.tgz", large, "charts/b.tgz", large),
	} {
		if _, err := a.CRDs(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestRevisionMatches(t *testing.T) {
	chart, values := pack(t, "templates/a.yaml", "a", "charts/sub/x", "1"), Values{"replicas": 2.0}
	r := &Revision{Labels: map[string]string{ChartLabel: chart.Digest}, Values: values}
	if !r.Matches(pack(t, "charts/sub/x", "1", "templates/a.yaml", "a"), values) {
		t.Error("the same chart, packaged again, differs")
	}
	if r.Matches(pack(t, "templates/a.yaml", "a", "charts/sub/x", "2"), values) || r.Matches(chart, Values{}) {
		t.Error("another subchart or other values match")
	}
}

func TestParseRendering(t *testing.T) {
	r, err := ParseRendering(`---
# Source: web/charts/sub/crds/all.yaml
---
{kind: CustomResourceDefinition, metadata: {name: a}}
---
{kind: CustomResourceDefinition, metadata: {name: b}}
---
# Source: web/templates/crds/c.yaml
{kind: CustomResourceDefinition, metadata: {name: c}}
---
# Source: web/templates/list.yaml
{kind: List, items: [{kind: Service, metadata: {name: d, annotations: null}}]}
---
# Source: web/templates/hook.yaml
{kind: Job, metadata: {name: e, annotations: {helm.sh/hook: "pre-install, post-upgrade"}}}`)
	if got := joinNames(r.CRDs, r.Objects, r.HooksOf("upgrade"), r.HooksOf("delete")); err != nil || got != "ab cd e " {
		t.Error(got, err)
	}
}

func TestListsAreSortedAsAWhole(t *testing.T) {
	r, err := ParseRendering(`
kind: List
items:
- {kind: A, metadata: {name: a, annotations: {helm.sh/resource-policy: keep}}}
- {kind: A, metadata: {name: b, annotations: {helm.sh/hook: pre-upgrade}}}
---
{kind: List, metadata: {annotations: {helm.sh/hook: Pre-Upgrade}}, items: [{kind: A, metadata: {name: c}}]}
---
{kind: A, metadata: {name: d, annotations: {helm.sh/resource-policy: keep}}}
---
{kind: A, metadata: {name: e, annotations: {helm.sh/resource-policy: Keep}}}`)
	if got := joinNames(r.Objects, r.HooksOf("upgrade"), r.Kept); err != nil || got != "abde c d" {
		t.Error(got, err)
	}
}

func TestCRDFileWithSourceComments(t *testing.T) {
	file := "---\n# Source: other/templates/crds.yaml\n{kind: CustomResourceDefinition, metadata: {name: a}}\n"
	r, err := pack(t, "crds/all.yaml", file).ParseOutput("---\n# Source: web/crds/all.yaml\n" + file +
		"\n---\n# Source: web/templates/b.yaml\n{kind: Service, metadata: {name: b}}")
	if got := joinNames(r.CRDs, r.Objects); err != nil || got != "a b" {
		t.Error(got, err)
	}
}

// joinNames returns one word for each list, made of the names of its objects.
func joinNames(lists ...[]*unstructured.Unstructured) string {
	words := make([]string, len(lists))
	for i, objects := range lists {
		for _, o := range objects {
			words[i] += o.GetName()
		}
	}
	return strings.Join(words, " ")
}

func TestMessageHidesPiecesOfValues(t *testing.T) {
	r := NewRedactor(nil, Values{"a": "*hunter2", "b": "salt&pepper", "c": `it's-"a"`}, nil)
	for text, want := range map[string]string{
		"yaml: unknown anchor 'hunter2' referenced": "yaml: unknown anchor '(hidden)' referenced",
		`Invalid value: "salt\u0026pepper"`:         `Invalid value: "(hidden)"`,
		`'it\'s-"a"' does not match`:                "'(hidden)' does not match",
		"CustomResourceDefinition dXNlcjpwYXNz":     "CustomResourceDefinition (hidden)",
	} {
		if got := r.Message(text); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestSecretDefaultsAreHidden(t *testing.T) {
	for defaults, shown := range map[string]bool{
		"secrets: {db: hunter2}":                     false,
		"env: [{name: DB_PASSWORD, value: hunter2}]": false,
		"url: postgres://app:hunter2@db":             false,
		"env: [{name: MODE, value: hunter2}]":        true,
		"tolerations: [{key: hunter2}]":              true,
	} {
		if got := NewRedactor(pack(t, "values.yaml", defaults), nil, nil).hideText("hunter2"); (got != hidden) != shown {
			t.Errorf("%s: got %s", defaults, got)
		}
	}
}

func TestRedactor(t *testing.T) {
	chart := pack(t, "templates/a.yaml", "metadata name data url postgres db admin log level info replicas spec mode",
		"values.yaml", "adminPassword: chartsOwn\nimage: nginx")
	old := &Revision{Values: Values{"was": "formerSecret"}}
	r := NewRedactor(chart, Values{"user": "admin", "pin": "123", "long": 12345678.0, "key": "line one\nsecond-line"}, History{old}, "web")
	secrets := []string{"admin", "123", "12345678", "second-line", "formerSecret", base64.StdEncoding.EncodeToString([]byte("admin")),
		fmt.Sprintf("%x", sha256.Sum256([]byte("admin"))), "r4nd0mlyGenerat3d"}
	object := func(kind, text string) *unstructured.Unstructured {
		return &unstructured.Unstructured{Object: map[string]any{"kind": kind, "metadata": map[string]any{"name": "web"},
			"data": map[string]any{"url": text, "image": "nginx", "replicas": int64(2), "mode": "log level: info"}}}
	}
	for _, secret := range append(secrets, "chartsOwn") {
		shown, err := r.Object(object("ConfigMap", "postgres://"+secret+"@db"), object("ConfigMap", "unknown"))
		want := "data:\n  image: nginx\n  mode: 'log level: info'\n  replicas: 2\n  url: (hidden) (changed)\n"
		if err != nil || !strings.Contains(shown, want) {
			t.Errorf("%s: %v\n%s", secret, err, shown)
		}
	}
	for _, secret := range secrets {
		if got := r.Message(fmt.Sprintf("Invalid value: %q:\n must be a number", secret)); strings.Contains(got, secret) ||
			!strings.HasSuffix(got, ": must be a number") {
			t.Error(got)
		}
	}
	if shown, err := r.Object(object("Secret", "info"), nil); err != nil || strings.Contains(shown, "info") {
		t.Error(shown, err)
	}
}

func TestReadValues(t *testing.T) {
	file := func(text string) config.ManifestPath {
		path := filepath.Join(t.TempDir(), "values.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return config.ManifestPath{Path: path}
	}
	got, err := ReadValues(config.Chart{
		ValuesFiles: []config.ManifestPath{file("a: {b: 1, c: 1, d: [1]}\n---\ne: 1"), file("# nothing"), file("a: {d: [2]}")},
		Values:      map[string]any{"a": map[string]any{"b": int64(0)}, "e": nil},
	})
	if diff := cmp.Diff(Values{"a": map[string]any{"b": 0.0, "c": 1.0, "d": []any{2.0}}, "e": nil}, got); err != nil || diff != "" {
		t.Error(err, diff)
	}
	for _, text := range []string{"a: 1\npassword: *hunter2", "hunter2", "a: 1\nb: hunter2: x"} {
		if _, err := ReadValues(config.Chart{ValuesFiles: []config.ManifestPath{file(text)}}); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestValuesSurviveYAML(t *testing.T) {
	want, got := Values{"on": "yes", "text": "é<😀>\n\u2028\x7f\u0085"}, Values{}
	text, err := want.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	if err := mergeDocuments(got, text); err != nil || !got.Equal(want) {
		t.Errorf("%q, %v", got, err)
	}
}

func TestReadLocal(t *testing.T) {
	dir, archive := t.TempDir(), filepath.Join(t.TempDir(), "web.tgz")
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "Chart.yaml"), nil, 0o600), os.WriteFile(archive, pack(t).packed, 0o600),
		os.Symlink("Chart.yaml", filepath.Join(dir, "inside"))); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadLocal(config.Chart{Source: dir}); err != nil {
		t.Error(err)
	}
	if err := os.Symlink(archive, filepath.Join(dir, "outside")); err != nil {
		t.Fatal(err)
	}
	for want, c := range map[string]config.Chart{
		"outside does not point into the chart": {Source: dir},
		"expected sha256:0":                     {Source: archive, Digest: "sha256:0"},
		"no .tgz file":                          {Source: filepath.Join(dir, "Chart.yaml")},
	} {
		if _, err := ReadLocal(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
