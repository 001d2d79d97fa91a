package verify

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// fits reports whether programs of a version can be used. Verification needs the archive's minor version, as a restore
// does. Reading and a rehearsal also allow the next one.
func (r *run) fits(version string) bool {
	own := r.report.Manifest.Versions.Kubernetes
	return kubeversion.SameMinor(version, own) || (r.use != nil || r.rehearses) && CanRead(version, own)
}

// CanRead reports whether an API server of the Kubernetes version reader can read data stored by the version written.
// That is the case for the same minor version and for the next one.
func CanRead(reader, written string) bool {
	ahead := kubeversion.MinorsBetween(written, reader)
	return ahead == 0 || ahead == 1
}

// lacksPrograms records a skipped check when verifying, and returns [ErrNoPrograms] when reading.
func (r *run) lacksPrograms(why error) error {
	if r.use != nil {
		return fmt.Errorf("%w: %w", ErrNoPrograms, why)
	}
	r.recordUnverified("that it can be restored and every object read: %v", why)
	return nil
}

// Resources that are listed and not stored, or stored under another name.
var (
	componentStatuses = schema.GroupResource{Resource: "componentstatuses"}
	newEvents         = schema.GroupResource{Group: "events.k8s.io", Resource: "events"} // the same as those of the core group
	secrets           = schema.GroupResource{Resource: "secrets"}
)

// internals are the prefixes of etcd keys that hold the API server's internal state and no objects.
//
// https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/registry/core/rest/storage_core.go
var internals = []string{"ranges/", "masterleases/", "peerserverleases/"}

// census counts the keys of Kubernetes in a snapshot.
type census struct{ keys, internal, secrets, encrypted int }

func takeCensus(snapshot string) (c census, err error) {
	err = etcd.EachObject(snapshot, func(key string, isEncrypted bool) {
		if c.keys++; isEncrypted {
			c.encrypted++
		}
		switch {
		case slices.ContainsFunc(internals, func(prefix string) bool { return strings.HasPrefix(key, prefix) }):
			c.internal++
		case strings.HasPrefix(key, "secrets/"):
			c.secrets++
		}
	})
	return c, err
}

// countObjects reads every object at the archive's revision, and compares their number with the number of keys in etcd.
// At that exact revision, the temporary API server's own writes do not count.
func (r *run) countObjects(ctx context.Context, store kube.Store, resources []served) error {
	count := event.Counter(r.Sink, "read every object", int64(r.stored.keys))
	for _, s := range resources {
		n, err := r.read(ctx, store, s, count)
		if err != nil {
			return err
		}
		if n > 0 {
			r.report.Resources = append(r.report.Resources, ResourceCount{s.String(), n})
			r.report.Objects += n
		}
	}
	return r.account(r.stored)
}

// account compares the number of objects read with the number of stored keys.
func (r *run) account(stored census) error {
	read := r.report.Objects
	if r.report.Secrets == nil {
		read += stored.secrets
		r.recordUnverified("that its %d Secrets can be read: they are encrypted, and the key is among the backup's keys", stored.secrets)
	} else {
		r.report.Secrets.Sealed = stored.encrypted
		if n := r.report.Secrets.Objects; n != stored.secrets {
			return fmt.Errorf("backup %s: %d Secrets are stored, and %d were read", r.Path, stored.secrets, n)
		}
	}
	if stored.keys != stored.internal+read {
		r.recordUnverified("that everything in it can be read: %d keys are stored, of which %d are the API server's own, and %d objects were read",
			stored.keys, stored.internal, read)
	}
	return nil
}

// read counts the objects of one resource, and calls count for each. An unreadable custom resource is recorded as
// unverified, because it may need a conversion webhook.
func (r *run) read(ctx context.Context, store kube.Store, s served, count func()) (int, error) {
	if s.GroupResource == secrets {
		return r.readSecrets(ctx, store, count)
	}
	var reasons []error
	for _, version := range s.versions {
		n := 0
		err := store.EachMetadata(ctx, s.WithVersion(version), "", func(metav1.Object) { // the server decodes each whole
			n++
			count()
		})
		if err == nil {
			return n, nil
		}
		reasons = append(reasons, err)
	}
	if !s.custom || ctx.Err() != nil {
		return 0, fmt.Errorf("backup %s: %s cannot be read: %w", r.Path, s, errors.Join(reasons...))
	}
	r.recordUnverified("that %s can be read: %v", s, reasons[0])
	return 0, nil
}

// readSecrets reads and decrypts every Secret. It does nothing without keys.
func (r *run) readSecrets(ctx context.Context, store kube.Store, count func()) (int, error) {
	if r.keys == nil {
		return 0, nil
	}
	began := time.Now()
	var found SecretStats
	err := store.EachSecret(ctx, func(s *corev1.Secret) error {
		found.Objects++
		found.Values += len(s.Data)
		for _, v := range s.Data {
			found.Bytes += len(v)
		}
		count()
		return nil
	})
	if err != nil {
		whose := "its key"
		if r.report.UsedLocalKeys {
			whose = "this machine's key"
		}
		return 0, fmt.Errorf("backup %s: its Secrets cannot be decrypted with %s: %w", r.Path, whose, err)
	}
	r.report.Secrets = &found
	r.recordStep("decrypt every Secret",
		fmt.Sprintf("%d Secrets with %d values, %d bytes", found.Objects, found.Values, found.Bytes), began)
	return found.Objects, nil
}

// served is one resource and the versions that it can be read in, the preferred first.
type served struct {
	schema.GroupResource
	versions []string
	custom   bool // of a CustomResourceDefinition
}

// resources returns the resources that the API server stores in etcd. It waits until all custom resources are served.
func (r *run) resources(ctx context.Context, a *api) (out []served, err error) {
	definitions, err := a.definitions(ctx)
	if err != nil {
		return nil, err
	}
	elsewhere, err := a.aggregated(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	err = wait.Wait(ctx, r.Sink, wait.Condition{Name: "the API server serves all that is defined", Test: func(context.Context) error {
		out, err = a.discover(elsewhere)
		if err != nil {
			return err
		}
		for i, s := range out {
			out[i].custom = slices.Contains(definitions, s.GroupResource)
		}
		for _, d := range definitions {
			if !slices.ContainsFunc(out, func(s served) bool { return s.GroupResource == d }) {
				return fmt.Errorf("not yet %s", d)
			}
		}
		return nil
	}})
	if len(elsewhere) > 0 {
		r.report.Notes = append(r.report.Notes,
			sanitize.Line("what servers of their own keep is not in etcd: "+strings.Join(elsewhere, ", ")))
	}
	return out, err
}

func (a *api) discover(elsewhere []string) ([]served, error) {
	groups, lists, err := a.disco.ServerGroupsAndResources()
	var failed *discovery.ErrGroupDiscoveryFailed
	if errors.As(err, &failed) {
		for gv, why := range failed.Groups {
			if !slices.Contains(elsewhere, gv.String()) {
				return nil, fmt.Errorf("%s: %w", gv, why)
			}
		}
	} else if err != nil {
		return nil, err
	}
	preferred := map[string]bool{}
	for _, g := range groups {
		preferred[g.PreferredVersion.GroupVersion] = true
	}
	found := map[schema.GroupResource][]string{}
	for _, l := range lists {
		gv, err := schema.ParseGroupVersion(l.GroupVersion)
		if err != nil {
			return nil, err
		}
		for _, x := range l.APIResources {
			gr := schema.GroupResource{Group: gv.Group, Resource: x.Name}
			if strings.Contains(x.Name, "/") || !slices.Contains(x.Verbs, "list") || gr == componentStatuses ||
				gr == newEvents || slices.Contains(elsewhere, l.GroupVersion) {
				continue
			}
			if preferred[l.GroupVersion] {
				found[gr] = append([]string{gv.Version}, found[gr]...)
			} else {
				found[gr] = append(found[gr], gv.Version)
			}
		}
	}
	var out []served
	for gr, versions := range found {
		out = append(out, served{GroupResource: gr, versions: versions})
	}
	slices.SortFunc(out, func(a, b served) int { return cmp.Compare(a.String(), b.String()) })
	return out, nil
}

// definitions are the custom resources that are defined and served.
func (a *api) definitions(ctx context.Context) ([]schema.GroupResource, error) {
	var list struct {
		Items []struct {
			Spec struct {
				Group    string
				Names    struct{ Plural string }
				Versions []struct{ Served bool }
			}
			Status struct {
				Conditions []struct{ Type, Status string }
			}
		}
	}
	if err := a.get(ctx, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", &list); err != nil {
		return nil, err
	}
	var out []schema.GroupResource
	for _, d := range list.Items {
		established := slices.ContainsFunc(d.Status.Conditions, func(c struct{ Type, Status string }) bool { return c.Type == "Established" && c.Status == "True" })
		if established && slices.ContainsFunc(d.Spec.Versions, func(v struct{ Served bool }) bool { return v.Served }) {
			out = append(out, schema.GroupResource{Group: d.Spec.Group, Resource: d.Spec.Names.Plural})
		}
	}
	return out, nil
}

// aggregated are the versions of API groups that other servers serve, which keep their data elsewhere.
func (a *api) aggregated(ctx context.Context) ([]string, error) {
	var list struct {
		Items []struct {
			Spec struct {
				Group, Version string
				Service        *struct{ Name string }
			}
		}
	}
	if err := a.get(ctx, "/apis/apiregistration.k8s.io/v1/apiservices", &list); err != nil {
		return nil, err
	}
	var out []string
	for _, s := range list.Items {
		if s.Spec.Service != nil {
			out = append(out, s.Spec.Group+"/"+s.Spec.Version)
		}
	}
	return out, nil
}

func (a *api) get(ctx context.Context, path string, into any) error {
	text, err := a.disco.RESTClient().Get().AbsPath(path).SetHeader("Accept", "application/json").DoRaw(ctx)
	if err != nil {
		return fmt.Errorf("ask the API server for %s: %w", path, err)
	}
	return json.Unmarshal(text, into)
}
