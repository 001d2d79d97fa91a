package verify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/pki"
)

// ErrNoPrograms means that this machine has no etcd and API server that can read the archive.
var ErrNoPrograms = errors.New("there are no programs to read the archive with")

// Query selects what [ReadObjects] returns, and supplies the key for Secrets.
type Query struct {
	Sum        string `json:"sum"`        // checksum that the archive must have; "" for any
	Namespace  string `json:"namespace"`  // as in kube.ListAllOptions
	Encryption []byte `json:"encryption"` // the API server's encryption configuration; nil for the keys in Options
}

// ReadObjects restores the archive into a temporary etcd and API server, and returns the Kubernetes objects that q selects.
// The caller must decide first whether to trust the archive.
func ReadObjects(ctx context.Context, o Options, q Query) (found []kube.Collection, err error) {
	r := &run{Options: o, sum: q.Sum}
	if q.Encryption != nil {
		r.keys = map[string][]byte{pki.EncryptionPath: q.Encryption}
	}
	r.use = func(ctx context.Context, a *api) error {
		if _, err := r.resources(ctx, a); err != nil { // which waits for the custom ones
			return err
		}
		client, err := kube.ConnectWithConfig(a.config)
		if err == nil {
			found, err = client.ListAll(ctx,
				kube.ListAllOptions{Namespace: q.Namespace, Revision: fmt.Sprint(r.report.Manifest.Etcd.Revision)})
		}
		return err
	}
	_, err = r.prove(ctx)
	return found, err
}

// fits reports whether programs of a version can be used. Verification needs the archive's minor version, as a restore
// does. Reading also allows the next one.
func (r *run) fits(version string) bool {
	own := r.report.Manifest.Versions.Kubernetes
	return kubeversion.SameMinor(version, own) || r.use != nil && CanRead(version, own)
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

// ReadObjectsFrom is like [ReadObjects], but runs on a control plane with the installed programs. in holds a [Query] as JSON,
// followed directly by the archive.
func ReadObjectsFrom(ctx context.Context, in io.Reader) (_ []kube.Collection, err error) {
	var q Query
	decoder := json.NewDecoder(in)
	if err := decoder.Decode(&q); err != nil {
		return nil, err
	}
	dir, err := scratch.New(layout.Home, "read-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	if err := dir.Receive("archive", io.MultiReader(decoder.Buffered(), in)); err != nil {
		return nil, err
	}
	return ReadObjects(ctx, Options{Path: dir.Path("archive"), Programs: layout.FindPrograms(""), Temp: layout.Home, Quota: config.MaxEtcdQuota}, q)
}
