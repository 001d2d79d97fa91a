package helm

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/secret"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// ChartLabel has the [Archive.Digest] of a revision's chart. Helm does not store subcharts, so only this shows their
// changes.
const ChartLabel = "slipway.dev/chart"

// The statuses of a revision, apart from the pending ones.
const (
	Deployed     = "deployed"
	Failed       = "failed"
	Superseded   = "superseded"
	Uninstalling = "uninstalling"
	Uninstalled  = "uninstalled"
)

// Revision is one revision of a release. Helm 3 and 4 store it in a Secret as gzipped JSON in base64, with the fields of
// helm.sh/helm/v4/pkg/release/v1.Release.
type Revision struct {
	Namespace string `json:"namespace"`
	Number    int    `json:"version"`
	Info      struct {
		Status      string `json:"status"`
		Description string `json:"description"`
	} `json:"info"`
	Chart struct {
		Metadata  Metadata       `json:"metadata"`
		Templates []File         `json:"templates"`
		Files     []File         `json:"files"`
		Defaults  map[string]any `json:"values"`
	} `json:"chart"`
	Values   Values `json:"config"`
	Manifest string `json:"manifest"`
	Hooks    []struct {
		Manifest string `json:"manifest"`
	} `json:"hooks"`
	Labels map[string]string `json:"-"`
	secret *corev1.Secret    // as Helm sees it
}

// File is a file of a stored chart.
type File struct {
	Name string `json:"name"`
	Data []byte `json:"data"`
}

// IsPending reports whether an install, an upgrade or a rollback is running, or was interrupted.
func (r *Revision) IsPending() bool { return strings.HasPrefix(r.Info.Status, "pending-") }

// IsStandIn reports whether the revision comes from [Store.NewStandIn].
func (r *Revision) IsStandIn() bool { return r.Labels[ChartLabel] == "" }

// Matches reports whether the revision was made from the chart and the values.
func (r *Revision) Matches(a *Archive, values Values) bool {
	return r.Labels[ChartLabel] == a.Digest && r.Values.Equal(values)
}

// Rendering parses the objects and hooks of the revision.
func (r *Revision) Rendering() (Rendering, error) {
	text := r.Manifest
	for _, hook := range r.Hooks {
		text += "\n---\n" + hook.Manifest
	}
	return ParseRendering(text)
}

// History holds the revisions of a release, oldest first.
type History []*Revision

// Last returns the newest revision, or nil.
func (h History) Last() *Revision {
	if len(h) == 0 {
		return nil
	}
	return h[len(h)-1]
}

// Find returns the newest revision with that status, or nil.
func (h History) Find(status string) *Revision {
	return slices.DeleteFunc(slices.Clone(h), func(r *Revision) bool { return r.Info.Status != status }).Last()
}

func (h History) get(number int) *Revision {
	return slices.DeleteFunc(slices.Clone(h), func(r *Revision) bool { return r.Number != number }).Last()
}

// Copy is a revision as the release's namespace shows it. A tenant may have written all of it.
type Copy struct {
	Number int
	Status string
	secret *corev1.Secret
}

// Equals reports whether c is an exact copy of r.
func (c Copy) Equals(r *Revision) bool {
	return c.Number == r.Number && sameRelease(c.secret, r.secret)
}

func sameRelease(a, b *corev1.Secret) bool { return bytes.Equal(a.Data["release"], b.Data["release"]) }

// Objects returns the objects that c claims for the release. Its errors quote nothing.
func (c Copy) Objects() ([]*unstructured.Unstructured, error) {
	var r Revision
	if decodeRelease(c.secret, &r) != nil {
		return nil, errors.New("it is damaged")
	}
	rendering, err := ParseRendering(r.Manifest)
	return rendering.Objects, err
}

// NewStandIn returns a revision that takes the place of those that somebody else has made. It has the given objects,
// the hooks of base, which may be nil, and neither a chart nor values. Helm can upgrade it, uninstall it, and roll back
// from it. It must not be the target of a rollback. [Store.Write] stores it.
func (s Store) NewStandIn(number int, status string, objects []*unstructured.Unstructured, base *Revision) (*Revision, error) {
	var inherited map[string]any
	if base != nil {
		if err := decodeRelease(base.secret, &inherited); err != nil {
			return nil, err
		}
	}
	manifest, err := FormatManifest(objects)
	if err != nil {
		return nil, err
	}
	data, err := encodeRelease(map[string]any{
		"name": s.Name, "namespace": s.Namespace, "version": number, "info": map[string]any{"status": status},
		"chart": map[string]any{"metadata": map[string]any{}}, "manifest": manifest, "hooks": inherited["hooks"],
	})
	if err != nil {
		return nil, err
	}
	r := &Revision{secret: s.helmSecret(number, labels.Set{"status": status}, data)}
	return r, decodeRelease(r.secret, r)
}

func decodeRelease(secret *corev1.Secret, into any) error {
	unzipped, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(secret.Data["release"])))
	if err != nil {
		return err
	}
	return json.NewDecoder(io.LimitReader(unzipped, maxUnpacked)).Decode(into)
}

func encodeRelease(fields map[string]any) (data map[string][]byte, err error) {
	var packed bytes.Buffer
	zip := gzip.NewWriter(&packed)
	err = cmp.Or(json.NewEncoder(zip).Encode(fields), zip.Close())
	return map[string][]byte{"release": base64.StdEncoding.AppendEncode(nil, packed.Bytes())}, err
}

// rewrite returns the Secret of a revision with these three fields, and keeps all others. Helm has no command for that.
func rewrite(secret *corev1.Secret, status, description, manifest string) (_ *corev1.Secret, err error) {
	var fields map[string]any
	if err := decodeRelease(secret, &fields); err != nil {
		return nil, err
	}
	info, ok := fields["info"].(map[string]any)
	if !ok {
		return nil, fmt.Errorf("%s has no status", secret.Name)
	}
	oldDescription, _ := info["description"].(string)
	oldManifest, _ := fields["manifest"].(string)
	if info["status"] == status && oldDescription == description && oldManifest == manifest {
		return secret, nil
	}
	info["status"], info["description"], fields["manifest"] = status, description, manifest
	secret = secret.DeepCopy()
	secret.Labels["status"] = status
	secret.Data, err = encodeRelease(fields)
	return secret, err
}

// Rendering holds the objects of a chart.
type Rendering struct {
	Objects []*unstructured.Unstructured // belong to the release
	Hooks   []*unstructured.Unstructured // are created at events of the release
	CRDs    []*unstructured.Unstructured // come from crds folders, and belong to no release
	Kept    []*unstructured.Unstructured // those of Objects that an uninstallation leaves
}

// ParseRendering parses the output of helm template, or the manifest of a release. Its errors quote nothing.
func ParseRendering(text string) (r Rendering, err error) {
	documents, inCRDs := utilyaml.NewYAMLReader(bufio.NewReader(strings.NewReader(text+"\n"))), false
	for n := 1; ; n++ {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return r, nil
		}
		var fields map[string]any
		if err != nil || utilyaml.Unmarshal(document, &fields) != nil {
			return r, fmt.Errorf("document %d of the chart's objects is no YAML map", n)
		}
		if m := sourceComment.FindSubmatch(document); m != nil { // only the first document of a file in crds has this comment
			inCRDs = isInCRDs(string(m[1]))
		}
		// Helm sorts whole documents: the annotations of a List count here, and those of its items do not.
		whole := &unstructured.Unstructured{Object: fields}
		objects, events := expandList(whole), annotation(whole, hookAnnotation)
		switch {
		case inCRDs:
			r.CRDs = append(r.CRDs, objects...)
		case events != "":
			for _, o := range objects {
				o.SetAnnotations(labels.Merge(o.GetAnnotations(), labels.Set{hookAnnotation: events}))
			}
			r.Hooks = append(r.Hooks, objects...)
		case IsKept(whole):
			r.Objects, r.Kept = append(r.Objects, objects...), append(r.Kept, objects...)
		default:
			r.Objects = append(r.Objects, objects...)
		}
	}
}

// ParseOutput parses what helm template has printed for a. A file in a crds folder is often the output of helm template
// itself. Its own "# Source:" comments must not be taken for Helm's.
func (a *Archive) ParseOutput(text string) (Rendering, error) {
	for name, content := range a.files {
		if file := strings.TrimSpace(string(content)); isInCRDs("chart/" + name) {
			text = strings.ReplaceAll(text, file, sourceComment.ReplaceAllString(file, "#"))
		}
	}
	return ParseRendering(text)
}

// CRDs returns the objects in the crds folders of a and of all its subcharts, enabled or not. No revision stores them.
// It fails if the packaged subcharts together are larger than a chart may be, or are nested too deeply.
func (a *Archive) CRDs() ([]*unstructured.Unstructured, error) { return a.crds(0, new(int64)) }

// maxNesting limits how many archives of subcharts lie inside each other.
const maxNesting = 16

func (a *Archive) crds(depth int, unpacked *int64) (crds []*unstructured.Unstructured, _ error) {
	if depth > maxNesting {
		return nil, fmt.Errorf("its subcharts are nested more than %d deep", maxNesting)
	}
	for name, content := range a.files {
		var found []*unstructured.Unstructured
		var err error
		switch {
		case isSubchartArchive(name):
			var subchart *Archive
			if subchart, err = parseArchive(content, unpacked); err == nil {
				found, err = subchart.crds(depth+1, unpacked)
			}
		case isInCRDs("chart/"+name) && isManifest(name):
			var r Rendering
			r, err = ParseRendering(string(content))
			found = slices.Concat(r.CRDs, r.Objects, r.Hooks)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		crds = append(crds, found...)
	}
	return crds, nil
}

var (
	isSubchartArchive = regexp.MustCompile(`^(charts/[^/]+/)*charts/[^/]+\.tgz$`).MatchString
	isManifest        = regexp.MustCompile(`(?i)\.(ya?ml|json)$`).MatchString
	sourceComment     = regexp.MustCompile(`(?m)^# Source: (.*)$`)
	// isInCRDs takes a path that starts with the chart's name.
	isInCRDs = regexp.MustCompile(`^[^/]+(/charts/[^/]+)*/crds/`).MatchString
)

// expandList returns the items of a List, nothing for an empty document, and otherwise o.
func expandList(o *unstructured.Unstructured) (items []*unstructured.Unstructured) {
	if o.GetKind() == "" {
		return nil
	}
	collect := func(item runtime.Object) error {
		items = append(items, item.(*unstructured.Unstructured))
		return nil
	}
	if !o.IsList() || o.EachListItem(collect) != nil {
		return []*unstructured.Unstructured{o}
	}
	return items
}

// FormatManifest returns objects as the manifest of a revision.
func FormatManifest(objects []*unstructured.Unstructured) (string, error) {
	var manifest strings.Builder
	for _, o := range objects {
		text, err := yaml.Marshal(o.Object)
		if err != nil {
			return "", err
		}
		manifest.WriteString("---\n" + string(text))
	}
	return manifest.String(), nil
}

const hookAnnotation = "helm.sh/hook"

// PolicyAnnotation is the annotation that [IsKept] reads.
const PolicyAnnotation = "helm.sh/resource-policy"

// annotation returns one annotation of o, even if others are null or no strings.
func annotation(o *unstructured.Unstructured, name string) string {
	value, _, _ := unstructured.NestedString(o.Object, "metadata", "annotations", name)
	return value
}

// HooksOf returns the hooks that run before or after the operation: "install", "upgrade", "rollback" or "delete".
func (r Rendering) HooksOf(operation string) []*unstructured.Unstructured {
	return slices.DeleteFunc(slices.Clone(r.Hooks), func(o *unstructured.Unstructured) bool {
		return !strings.Contains(strings.ToLower(annotation(o, hookAnnotation)), "-"+operation)
	})
}

// IsKept reports whether o has the annotation with which Helm does not delete it. An upgrade accepts no other
// spelling.
func IsKept(o *unstructured.Unstructured) bool {
	return annotation(o, PolicyAnnotation) == "keep"
}

// Values are the values of a release, with the types of encoding/json. They may be secret.
type Values map[string]any

// ReadValues merges the values files of c and its values attribute, as helm merges the files of --values. Its errors
// quote nothing from the files.
func ReadValues(c config.Chart) (Values, error) {
	merged := map[string]any{}
	for _, file := range c.ValuesFiles {
		read := hclfile.ReadText
		if secret.IsEnv(file.Path) {
			read = secret.Read
		}
		text, err := read(file.Path)
		if err != nil {
			return nil, fmt.Errorf("%s cannot be read: %s", file.Path, hclfile.Reason(err))
		}
		if err := mergeDocuments(merged, text); err != nil {
			return nil, fmt.Errorf("%s is no YAML map%s", file.Path, regexp.MustCompile(`: line \d+`).FindString(err.Error()))
		}
	}
	config.Merge(merged, c.Values)
	text, err := json.Marshal(merged)
	if err != nil {
		return nil, err
	}
	var values Values
	return values, json.Unmarshal(text, &values)
}

func mergeDocuments(into map[string]any, text []byte) error {
	documents := utilyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(append(text, '\n'))))
	for {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		var values map[string]any
		if err := yaml.Unmarshal(document, &values); err != nil {
			return err
		}
		config.Merge(into, values)
	}
}

// Marshal returns the values as JSON with sorted keys. Helm parses that as YAML, so it also escapes the characters that
// YAML refuses or takes for a line break.
func (v Values) Marshal() ([]byte, error) {
	text, err := json.Marshal(v)
	return regexp.MustCompile(`[\x7f-\x9f\x{feff}\x{fffe}\x{ffff}]`).ReplaceAllFunc(text, func(c []byte) []byte {
		return fmt.Appendf(nil, `\u%04x`, bytes.Runes(c)[0])
	}), err
}

// Equal reports whether both have the same values.
func (v Values) Equal(other Values) bool {
	return len(v)+len(other) == 0 || reflect.DeepEqual(v, other)
}
