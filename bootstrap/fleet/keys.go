package fleet

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// LoadCerts sets f.Certs to the keys in the state directory. It issues the client certificates that a command needs
// if they are missing or have expired, and saves nothing. The error is [statedir.ErrEmpty] if there are no keys.
func (f *Fleet) LoadCerts() (err error) {
	if f.Certs, err = f.ReadStoredCerts(); err != nil {
		return err
	}
	return f.ensureClients()
}

// ensureClients issues the client certificates for the API and etcd that are missing or have expired.
func (f *Fleet) ensureClients() error {
	planes := slices.DeleteFunc(f.Cluster.ControlPlanes(),
		func(n config.Node) bool { return f.LocalNode != "" && n.Name != f.LocalNode })
	return f.Certs.EnsureClients(f.Cluster, planes, time.Now())
}

// FetchKeys reads the cluster's keys and its ID from the control planes that are connected. It returns nil if none of
// them has the CA's key. The keys of a cluster that kubeadm made give [ErrTakeOver] unless takeOver is set.
func FetchKeys(ctx context.Context, f *Fleet, takeOver bool) (*pki.Set, error) {
	var mu sync.Mutex
	found := map[string]map[string][]byte{}
	planes := f.connectedControlPlanes()
	err := ForEach(planes, func(m *Machine) error {
		files, err := ReadFiles(ctx, m, pki.RebuildPaths(m.Node.Role))
		if name := clusterNameIn(files[layout.AdminConf]); name != "" && name != f.Cluster.Name {
			return UnfitError(m.Node.Name, fmt.Sprintf("belongs to the cluster %q, not %q", name, f.Cluster.Name),
				"check the node's address in the cluster file")
		}
		mu.Lock()
		defer mu.Unlock()
		if len(files) > 0 {
			found[m.Node.Name] = files
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	hasCA, hasEncryptionKey, id := false, false, ""
	for _, m := range planes {
		hasCA = hasCA || found[m.Node.Name][layout.PKI+"/ca.key"] != nil
		hasEncryptionKey = hasEncryptionKey || found[m.Node.Name][pki.EncryptionPath] != nil
		id = cmp.Or(id, m.Facts.Cluster)
	}
	rebuild := pki.Rebuild
	switch {
	case !hasCA:
		return nil, nil
	case !hasEncryptionKey && !takeOver: // Slipway's control planes have the key to their Secrets
		return nil, TakeOverError(slices.Sorted(maps.Keys(found)))
	case !hasEncryptionKey:
		rebuild = pki.FromKubeadm
	}
	certs, err := rebuild(found)
	if err != nil {
		return nil, err
	}
	return certs, certs.SetOrDeriveClusterID(id)
}

// ErrTakeOver matches the errors that [TakeOverError] returns.
var ErrTakeOver = errors.New("a cluster that Slipway did not make runs there")

// TakeOverError returns the error about the named nodes, which run a cluster that Slipway did not make.
func TakeOverError(nodes []string) error {
	return exit.Errorf(exit.Machine, "%s: %w", strings.Join(nodes, ", "), ErrTakeOver).WithRemedy(
		"if it was made by kubeadm and is to be taken over with all that is in it, say so with --take-over, and let " +
			"slipway plan show what that changes; or else remove it first (kubeadm reset), or use other machines")
}

// EnsureKeys makes sure that the cluster has keys, and that the state directory has them. If the directory is empty, it
// saves f.Certs. If that is nil, it first fetches the keys with [FetchKeys], or creates them for a new cluster. The
// machines must be connected.
func EnsureKeys(ctx context.Context, f *Fleet, takeOver bool) (err error) {
	if _, err := f.ReadStoredCerts(); !errors.Is(err, statedir.ErrEmpty) {
		return err
	}
	message := "the state directory was empty: its certificates and keys were fetched back from the machines"
	if f.Certs == nil {
		if f.Certs, err = FetchKeys(ctx, f, takeOver); err != nil {
			return err
		}
		message = "the cluster's authorities were fetched from its control planes"
	}
	if f.Certs == nil { // a new cluster
		if f.Certs, err = pki.Create(f.Cluster, time.Now()); err != nil {
			return err
		}
	} else if !f.Dir.KeysInMemory {
		Warn(f.Sink, message)
	}
	return f.Dir.Save(f.Certs)
}

// CertPool returns a pool with the certificates of the named CAs of the cluster, such as [pki.KubernetesCA].
func (f *Fleet) CertPool(authorities ...string) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, a := range authorities {
		pool.AppendCertsFromPEM(f.Certs.TrustBundle(a))
	}
	return pool
}

// clusterNameIn returns the name of the current cluster of a kubeconfig, or "" if it has none.
func clusterNameIn(kubeconfig []byte) string {
	config, err := clientcmd.Load(kubeconfig)
	if err != nil || config.Contexts[config.CurrentContext] == nil {
		return ""
	}
	return config.Contexts[config.CurrentContext].Cluster
}
