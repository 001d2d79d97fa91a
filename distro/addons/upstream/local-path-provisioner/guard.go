// Package program is upstream's provisioner of local volumes. The overlay puts upstream's files beside this one, which
// does not compile without them.
package program

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/sig-storage-lib-external-provisioner/v11/controller"

	"github.com/slipway/slipway/distro/addons/keeper"
)

var _ controller.DeletionGuard = (*LocalPathProvisioner)(nil)

// ShouldDelete makes the provisioner wait for the keeper before it erases a volume.
func (p *LocalPathProvisioner) ShouldDelete(ctx context.Context, volume *corev1.PersistentVolume) bool {
	return keeper.MayErase(ctx, p.kubeClient, volume)
}
