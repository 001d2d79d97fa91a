package resource

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/pods"
)

// stopGrace is how long the kubelet may take to stop a pod whose files are about to be repaired.
const stopGrace = time.Minute

// chownData makes the pod's user the owner of its data. It stops the pod first, because the old process would go on
// creating files that the new one cannot read. That removes the manifest f, which the caller writes afterwards, or the
// next run does.
func (f file) chownData(ctx context.Context, p *Pass) error {
	wrong, err := files.FindWrongOwner(p.Machine, f.Data)
	if wrong == "" || err != nil {
		return err
	}
	pod := strings.TrimSuffix(filepath.Base(f.Path), ".yaml")
	running, err := pods.StaticPodProcesses(p.Machine, []string{pod})
	if err != nil {
		return err
	}
	if len(running) > 0 || p.Exists(f.Path) {
		if err := pods.StopLocked(ctx, p.Machine, node.StopRequest{Pods: []string{pod}, AsideDir: node.StoppedManifestsDir, Grace: stopGrace}); err != nil {
			return fmt.Errorf("stop %s to give its data to another user: %w", pod, err)
		}
	}
	return files.ChownTree(p.Machine, f.Data)
}
