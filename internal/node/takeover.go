package node

import (
	"path/filepath"

	"github.com/slipway/slipway/internal/base/layout"
)

// KeptDir is where a machine keeps the files of the tool that made the cluster with that id, after it was taken over.
func KeptDir(cluster string) string {
	return filepath.Join(layout.Removed, "kubeadm-"+cluster[:min(12, len(cluster))])
}
