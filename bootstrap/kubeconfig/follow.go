package kubeconfig

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// probeTimeout limits the question whether the administrator's certificate still works. Without an answer it is used as
// it is.
const probeTimeout = 1500 * time.Millisecond

// Follow makes sure that the state directory has an administrator's certificate that works. If the endpoint refuses the
// stored one, a colleague has revoked it or has rotated the CA. Follow then reads the keys and the access list from the
// control planes. It issues and saves a new certificate if one is needed. f.Dir may be read-only.
//
// Follow does nothing without keys. It only warns of failures, because the stored certificate may work all the same.
func Follow(ctx context.Context, f *fleet.Fleet) {
	stored, server, err := way(f)
	if err != nil {
		return
	}
	f.Certs = stored.Clone()
	_, err = f.Certs.EnsureAdmin(f.Cluster, time.Now()) // one that has merely expired needs no control plane
	if err == nil && (f.LocalNode != "" || isRefused(ctx, f, server)) {
		if err = fleet.ReachControlPlanes(ctx, f); err == nil {
			_, err = f.Certs.EnsureAdmin(f.Cluster, time.Now())
		}
		if err == nil && f.LocalNode == "" && !slices.ContainsFunc(f.Machines, func(m *fleet.Machine) bool { return m.Host != nil }) {
			err = fleet.ConnectErrors(f)
		}
	}
	if err == nil && (f.Certs.Serial() != stored.Serial() ||
		!bytes.Equal(f.Certs.SharedLeaf(pki.Admin).Cert, stored.SharedLeaf(pki.Admin).Cert)) {
		err = save(f)
	}
	if err != nil {
		fleet.Warn(f.Sink, "the administrator's certificate in the state directory is out of date: "+err.Error())
	}
}

// isRefused reports whether the API at server answers, and does not accept the administrator's certificate or CA in
// f.Certs. It asks only if the state directory has seen the cluster run.
func isRefused(ctx context.Context, f *fleet.Fleet, server string) bool {
	if served, _ := f.Dir.Get(journal.ServedFile, new(time.Time)); !served { // apply reports a damaged file
		return false
	}
	admin := f.Certs.SharedLeaf(pki.Admin)
	client, err := f.ConnectAPI(kube.Access{Server: server, CA: f.Certs.TrustBundle(pki.KubernetesCA), Cert: admin.Cert, Key: admin.Key})
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err = client.Typed.Discovery().RESTClient().Get().AbsPath("/version").MaxRetries(0).Do(ctx).Error()
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted || apierrors.IsUnauthorized(err) || apierrors.IsForbidden(err)
}

// save writes f.Certs to the state directory, which it locks for that time. It keeps newer keys and revocations that
// another command has saved meanwhile.
func save(f *fleet.Fleet) error {
	dir, err := statedir.Open(f.Dir.Path())
	if err != nil {
		return err
	}
	defer dir.Close()
	stored, err := dir.Load()
	if err != nil {
		return err
	}
	if _, err := stored.Follow(f.Certs); err != nil {
		return err
	}
	stored.MergeAccess(f.Certs.AccessFile(), time.Now())
	if _, err := stored.EnsureAdmin(f.Cluster, time.Now()); err != nil {
		return err
	}
	return dir.Save(stored)
}
