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

func TestRevisionMatches(t *testing.T) {
	chart, values := pack(t, "templates/a.yaml", "a", "charts/sub/x", "1"), Values{"replicas": 2.0}
	r := &Revision{Labels: map[string]string{ChartLabel: chart.Digest}, Values: values}
	r.Chart.Metadata, r.Chart.Templates = chart.Metadata, []File{{"templates/a.yaml", []byte("a")}}
	if !r.Matches(pack(t, "charts/sub/x", "1", "templates/a.yaml", "a"), values) {
		t.Error("the same chart, packaged again, differs")
	}
	if r.Matches(pack(t, "templates/a.yaml", "a", "charts/sub/x", "2"), values) || r.Matches(chart, Values{}) {
		t.Error("another subchart or other values match")
	}
	if r.Chart.Templates[0].Data = []byte("by hand"); r.Matches(chart, values) {
		t.Error("an upgrade by hand matches")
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
	var got []string
	for _, objects := range [][]*unstructured.Unstructured{r.CRDs, r.Objects, r.HooksOf("upgrade"), r.HooksOf("delete")} {
		names := ""
		for _, o := range objects {
			names += o.GetName()
		}
		got = append(got, names)
	}
	if diff := cmp.Diff([]string{"ab", "cd", "e", ""}, got); err != nil || diff != "" {
		t.Error(err, diff)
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
