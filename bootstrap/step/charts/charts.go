// Package charts installs, upgrades, rolls back and uninstalls the Helm releases that the cluster file declares.
// foreign.go reads the history of a release, compare.go chooses what happens to it and describes that for the
// plan, and apply.go does it.
package charts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/secret"
	"github.com/slipway/slipway/internal/client/helm"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// Charts holds the releases during one apply. [Charts.Compare] finds the changes, and the other methods make them.
type Charts struct {
	via      *reach.Reach
	helm     helm.Program // zero until it is needed
	declared []*release   // in the file's order

	// Compare sets the other fields.
	compared  bool
	inventory []string                     // the releases that the cluster lists as Slipway's
	leaving   []*release                   // those of them that the file no longer declares, the last one first
	expected  []*unstructured.Unstructured // objects that exist by the time the next chart is installed
	levels    map[string]levelChange       // of existing namespaces, by name
	agreed    map[string]bool              // keys of the consents that the plan has asked for
	failed    error                        // of ApplyNetwork, for Apply to return
}

// release is a release that the file declares, or has declared.
type release struct {
	config.Chart               // only Name, Namespace and Wait if the release leaves
	archive      *helm.Archive // nil if the release leaves
	values       helm.Values
	remedy       string  // if Pod Security is going to refuse its pods
	change       *change // as last compared; nil before that
}

func (r *release) id() string { return r.Namespace + "/" + r.Name }

// isPending reports whether the release may have to change.
func (r *release) isPending() bool { return r.change == nil || r.change.action != keep }

// Validate checks the values files and the local charts of c. It needs neither Helm nor a network, so it does not
// render the charts. It skips values from the environment that are not set, as in a job without secrets.
func Validate(c *config.Cluster) error {
	c = new(*c)
	c.Charts = slices.Clone(c.Charts)
	for i, chart := range c.Charts {
		c.Charts[i].ValuesFiles = slices.DeleteFunc(slices.Clone(chart.ValuesFiles), func(f config.ManifestPath) bool {
			return secret.IsEnv(f.Path) && !secret.Exists(f.Path)
		})
	}
	_, err := load(c, func(chart config.Chart) (*helm.Archive, error) {
		if chart.IsRemote() {
			return nil, nil
		}
		return helm.ReadLocal(chart)
	})
	return err
}

// New reads the charts and values of via's cluster file, and downloads the charts that are not cached. via's bundle must be
// open.
func New(ctx context.Context, via *reach.Reach) (c *Charts, err error) {
	c = &Charts{via: via, agreed: map[string]bool{}}
	if len(via.Cluster.Charts) == 0 {
		return c, nil
	}
	if err := c.findHelm(ctx); err != nil {
		return nil, err
	}
	c.declared, err = load(via.Cluster, func(chart config.Chart) (*helm.Archive, error) { return c.helm.Load(ctx, chart) })
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return c, err
}

func (c *Charts) findHelm(ctx context.Context) (err error) {
	if c.helm.Path == "" {
		c.helm, err = helm.Find(ctx, c.via.Bundles)
	}
	return err
}

// load returns the releases of cluster. The error lists the problems of all of them.
func load(cluster *config.Cluster, read func(config.Chart) (*helm.Archive, error)) (releases []*release, err error) {
	for _, chart := range cluster.Charts {
		releases = append(releases, &release{Chart: chart})
	}
	var objections []config.Objection
	unread := inParallel(releases, func(r *release) (err error) {
		r.archive, err = read(r.Chart)
		return err
	})
	for i, r := range releases {
		if unread[i] != nil {
			objections = append(objections, r.objection("Unusable chart", r.Source+": "+sanitize.Line(unread[i].Error())))
		}
		if r.values, err = helm.ReadValues(r.Chart); err != nil {
			objections = append(objections, r.objection("Unusable values", err.Error()))
		}
	}
	return releases, cluster.Refuse(objections...)
}

// parallelReleases is how many releases are read at once.
const parallelReleases = 8

// inParallel calls do for each of releases, and returns the results in their order.
func inParallel(releases []*release, do func(*release) error) []error {
	results := make([]error, len(releases))
	var group errgroup.Group
	group.SetLimit(parallelReleases)
	for i, r := range releases {
		group.Go(func() error {
			defer exit.OnPanic()
			results[i] = do(r)
			return nil
		})
	}
	_ = group.Wait() // results has the errors
	return results
}

func (r *release) objection(summary, detail string) config.Objection {
	return config.Objection{At: r.At, Summary: summary, Detail: hclfile.EndSentence(detail)}
}

// Texts returns the chart's digest and the values of each release, by a name for messages. They may be secret.
func (c *Charts) Texts() (map[string][]byte, error) {
	texts := map[string][]byte{}
	var failures error
	for _, r := range c.declared {
		values, err := r.values.Marshal()
		texts["chart "+r.id()], failures = fmt.Appendf(nil, "%s %s", r.archive.Digest, values), errors.Join(failures, err)
	}
	return texts, failures
}

// Pending reports whether [Charts.Apply] may have work to do.
func (c *Charts) Pending() bool {
	return slices.ContainsFunc(c.declared, (*release).isPending) || c.isUnlisted() || len(c.levels) > 0
}

// Leaving reports whether [Charts.Remove] has work to do. It is false if the releases could not be compared, so the next
// apply removes them.
func (c *Charts) Leaving() bool { return c.compared && len(c.leaving) > 0 }

// A ConfigMap in kube-system lists Slipway's releases in their order, one "namespace/name" on each line.
const inventoryName, inventoryKey = "slipway-charts", "releases"

// readInventory sets c.inventory and c.leaving.
func (c *Charts) readInventory(ctx context.Context, client *kube.Client) error {
	stored, err := client.Typed.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, inventoryName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the list of releases: %w", err)
	}
	c.inventory, c.leaving = strings.Fields(stored.Data[inventoryKey]), nil
	for _, id := range slices.Backward(c.inventory) {
		namespace, name, _ := strings.Cut(id, "/")
		if len(validation.IsDNS1123Label(namespace))+len(validation.IsDNS1123Subdomain(name)) > 0 {
			return fmt.Errorf("the list of releases is damaged; correct it: `kubectl edit configmap -n %s %s`",
				metav1.NamespaceSystem, inventoryName)
		}
		if !slices.ContainsFunc(c.declared, func(r *release) bool { return r.id() == id }) {
			c.leaving = append(c.leaving, &release{Chart: config.Chart{Namespace: namespace, Name: name, Wait: true}})
		}
	}
	return nil
}

// wantedInventory returns the declared releases, and then those that are still to be uninstalled.
func (c *Charts) wantedInventory() (ids []string) {
	for _, r := range c.declared {
		ids = append(ids, r.id())
	}
	for _, r := range slices.Backward(c.leaving) {
		ids = append(ids, r.id())
	}
	return ids
}

// isUnlisted reports whether the inventory lacks a declared release, or has another order.
func (c *Charts) isUnlisted() bool {
	return len(c.declared) > 0 && !slices.Equal(c.inventory, c.wantedInventory())
}

func (c *Charts) writeInventory(ctx context.Context, client *kube.Client) (err error) {
	ids := c.wantedInventory()
	switch {
	case slices.Equal(ids, c.inventory):
	case len(ids) == 0:
		err = client.DeleteConfigMap(ctx, metav1.NamespaceSystem, inventoryName)
	default:
		_, err = client.ApplyOne(ctx, &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "v1", "kind": "ConfigMap",
			"metadata": map[string]any{"namespace": metav1.NamespaceSystem, "name": inventoryName},
			"data":     map[string]any{inventoryKey: strings.Join(ids, "\n") + "\n"},
		}})
	}
	if err == nil {
		c.inventory = ids
	}
	return err
}

// Helm marks the objects of a release with these annotations.
const nameAnnotation, namespaceAnnotation = "meta.helm.sh/release-name", "meta.helm.sh/release-namespace"

// namespace returns the Namespace to create for r. If the chart has that object too, it is marked as the release's, or
// Helm would refuse it.
func (r *release) namespace() *corev1.Namespace {
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: r.Namespace}}
	if r.rendersNamespace() {
		namespace.Labels = map[string]string{"app.kubernetes.io/managed-by": "Helm"}
		namespace.Annotations = map[string]string{nameAnnotation: r.Name, namespaceAnnotation: r.Namespace}
	}
	return namespace
}

func newNamespace(name string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Namespace", "metadata": map[string]any{"name": name},
	}}
}

// rendersNamespace reports whether the release's namespace is one of the chart's objects.
func (r *release) rendersNamespace() bool {
	return r.change != nil && len(without([]*unstructured.Unstructured{newNamespace(r.Namespace)}, r.change.after.Objects)) == 0
}

// lacksNamespace reports whether neither the cluster nor the chart has r's namespace. client is nil if there is no cluster
// yet.
func lacksNamespace(ctx context.Context, client *kube.Client, r *release) (bool, error) {
	if r.rendersNamespace() || r.Namespace == metav1.NamespaceSystem || r.Namespace == metav1.NamespaceDefault {
		return false, nil
	}
	if client == nil {
		return true, nil
	}
	_, err := client.Typed.CoreV1().Namespaces().Get(ctx, r.Namespace, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return true, nil
	}
	return false, err
}
