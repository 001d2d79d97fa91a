package helm

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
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
