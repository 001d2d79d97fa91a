package node

import (
	"path/filepath"

	"github.com/slipway/slipway/internal/base/layout"
)

// KubeadmBackupDir returns the directory that holds a copy of kubeadm's files after the cluster with that ID was taken over.
func KubeadmBackupDir(cluster string) string {
	return filepath.Join(layout.Removed, "kubeadm-"+cluster[:min(12, len(cluster))])
}
