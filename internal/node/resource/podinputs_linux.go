package resource

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/pods"
)

// diffInputs returns a restart of the static pod whose manifest is f, if one of its inputs was edited on the machine.
// The pod may have read the edit, and the kubelet does not notice the repair.
func (f file) diffInputs(p *Pass) *node.Change {
	var edited []string
	for _, id := range f.RestartOn {
		if p.edited[id] {
			edited = append(edited, string(id))
		}
	}
	if len(edited) == 0 {
		return nil
	}
	return &node.Change{Action: node.Restart, Reason: "inputs were edited: " + strings.Join(edited, ", ")}
}

// stopReaders stops the static pods that may have read the edited file f. It removes their manifests before f is
// repaired, so a run that is interrupted cannot forget the restart. The pass writes them again later.
func (f file) stopReaders(ctx context.Context, p *Pass) error {
	id := node.KindFile.ID(f.Path)
	if !p.edited[id] {
		return nil
	}
	var readers []string
	for _, r := range p.resources {
		if r.File == nil || !slices.Contains(r.File.RestartOn, id) {
			continue
		}
		// The kubelet itself replaces a pod whose manifest changes.
		if found, err := os.ReadFile(p.Path(r.File.Path)); err == nil && bytes.Equal(found, r.File.Content) {
			readers = append(readers, r.ID().StaticPod())
		}
	}
	if len(readers) == 0 {
		return nil
	}
	slices.Sort(readers)
	stop := node.StopRequest{Pods: readers, AsideDir: node.StoppedManifestsDir, Grace: stopGrace}
	if err := pods.StopLocked(ctx, p.Machine, stop); err != nil {
		return fmt.Errorf("stop %s, which may have read it: %w", strings.Join(readers, ", "), err)
	}
	return nil
}
