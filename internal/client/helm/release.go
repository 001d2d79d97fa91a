package helm

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/client/kube"
)

// Slipway gives these labels to the revisions that it makes. Helm copies them to later revisions.
const (
	// ChartLabel has the [Archive.Digest] of the chart. Helm does not store subcharts, so only this shows their changes.
	ChartLabel = "slipway.dev/chart"
	// RevisionLabel has the number of the revision that got the label. It differs after an upgrade by hand.
	RevisionLabel = "slipway.dev/revision"
)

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
		RollbackTo  int    `json:"rollback_revision"` // older versions of Helm only describe it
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
	ApplyMethod string            `json:"apply_method"` // "ssa" for server-side apply
	Labels      map[string]string `json:"-"`
	secret      *corev1.Secret
}

// File is a file of a stored chart.
type File struct {
	Name string `json:"name"`
	Data []byte `json:"data"`
}

// IsPending reports whether an install, an upgrade or a rollback is running, or was interrupted.
func (r *Revision) IsPending() bool { return strings.HasPrefix(r.Info.Status, "pending-") }

// IsLabelled reports whether Slipway has made this revision or an earlier one.
func (r *Revision) IsLabelled() bool { return r.Labels[ChartLabel] != "" }

// IsSlipways reports whether Slipway has made this revision, and not somebody with helm.
func (r *Revision) IsSlipways() bool {
	return r.IsLabelled() && r.Labels[RevisionLabel] == strconv.Itoa(r.Number)
}

// IsRollback reports whether the revision is a copy of an earlier one.
func (r *Revision) IsRollback() bool {
	return r.Info.RollbackTo > 0 || strings.HasPrefix(r.Info.Description, "Rollback ")
}

// Matches reports whether the revision was made from the chart and the values. It compares the stored templates too,
// because an upgrade by hand keeps the labels.
func (r *Revision) Matches(a *Archive, values Values) bool {
	differs := func(f File) bool { return !bytes.Equal(f.Data, a.files[f.Name]) }
	return r.Labels[ChartLabel] == a.Digest && r.Chart.Metadata == a.Metadata && r.Values.Equal(values) &&
		!slices.ContainsFunc(r.Chart.Templates, differs)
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

// ReadHistory returns the revisions of a release, or none if it does not exist.
func ReadHistory(ctx context.Context, client *kube.Client, namespace, name string) (History, error) {
	list, err := client.Typed.CoreV1().Secrets(namespace).List(ctx,
		metav1.ListOptions{LabelSelector: "owner=helm,name=" + name})
	if err != nil {
		return nil, fmt.Errorf("list the revisions: %w", err)
	}
	var history History
	for i := range list.Items {
		secret := &list.Items[i]
		r := &Revision{Labels: secret.Labels, secret: secret}
		if decodeRelease(secret, r) != nil { // its error could quote the Secret
			return nil, fmt.Errorf("a revision is damaged; remove it: kubectl delete secret -n %s %s", namespace, secret.Name)
		}
		history = append(history, r)
	}
	slices.SortFunc(history, func(a, b *Revision) int { return cmp.Compare(a.Number, b.Number) })
	return history, nil
}

func decodeRelease(secret *corev1.Secret, into any) error {
	unzipped, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(secret.Data["release"])))
	if err != nil {
		return err
	}
	return json.NewDecoder(io.LimitReader(unzipped, maxUnpacked)).Decode(into)
}

// Save writes r.Info and r.Manifest back to the cluster, and keeps all other fields. Helm has no command for that. It
// fails if the revision has changed since it was read.
func (r *Revision) Save(ctx context.Context, client *kube.Client) error {
	var fields map[string]any
	if err := decodeRelease(r.secret, &fields); err != nil {
		return err
	}
	info, ok := fields["info"].(map[string]any)
	if !ok {
		return fmt.Errorf("revision %d has no status", r.Number)
	}
	info["status"], info["description"], fields["manifest"] = r.Info.Status, r.Info.Description, r.Manifest
	var packed bytes.Buffer
	zip := gzip.NewWriter(&packed)
	if err := cmp.Or(json.NewEncoder(zip).Encode(fields), zip.Close()); err != nil {
		return err
	}
	secret := r.secret.DeepCopy()
	secret.Labels["status"], secret.Data["release"] = r.Info.Status, base64.StdEncoding.AppendEncode(nil, packed.Bytes())
	saved, err := client.Typed.CoreV1().Secrets(secret.Namespace).Update(ctx, secret, metav1.UpdateOptions{})
	if err != nil {
		return fmt.Errorf("update revision %d: %w", r.Number, err)
	}
	r.secret = saved
	return nil
}
