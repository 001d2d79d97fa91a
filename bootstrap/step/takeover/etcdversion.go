package takeover

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// guardEtcd refuses a control plane whose etcd data is in a newer format than the bundle's etcd reads.
//
// The remedy is the first half of etcd's downgrade, which converts the data. The takeover is the second half, because
// it replaces the members one at a time. https://etcd.io/docs/v3.6/downgrades/downgrading-etcd/
func guardEtcd(ctx context.Context, m *fleet.Machine, bundled string) error {
	client, err := m.Etcd()
	if err != nil {
		return err
	}
	defer client.Close()
	status, err := client.Status(ctx)
	if err != nil {
		return fmt.Errorf("ask its etcd for its version: %w", err)
	}
	if kubeversion.SameMinor(status.Storage, bundled) || !kubeversion.Older(bundled, status.Storage) {
		return nil
	}
	return fleet.UnfitError(m.Node.Name,
		fmt.Sprintf("its etcd keeps data in the format of %s, which the bundle's etcd %s cannot read",
			kubeversion.MinorOf(status.Storage), bundled),
		fmt.Sprintf("let etcd convert its data while it runs, once for the cluster: "+
			"kubectl -n kube-system exec etcd-%s -- etcdctl --endpoints '%[4]s' "+
			"--cacert %[2]s/etcd/ca.crt --cert %[2]s/etcd/healthcheck-client.crt --key "+
			"%[2]s/etcd/healthcheck-client.key downgrade enable %[3]s",
			m.Node.Name, layout.PKI, kubeversion.MinorOf(bundled), fleet.EtcdClientURL(m.Node.Address)))
}
