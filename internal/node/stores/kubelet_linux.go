package stores

import (
	"context"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// checkpoints returns the files without which the kubelet starts, and with which it does not if they are damaged.
// https://kubernetes.io/docs/reference/node/kubelet-files/
func checkpoints() []string {
	return []string{
		layout.Kubelet + "/cpu_manager_state", node.MemoryManagerState, layout.Kubelet + "/dra_manager_state",
		layout.Kubelet + "/allocated_pods_state", layout.Kubelet + "/actuated_pods_state",
	}
}

func findInKubelet(ctx context.Context, m machine.Machine) ([]node.Damage, error) {
	found, err := findBrokenJSON(m, append(checkpoints(), layout.Kubelet+"/pods/*/userns")...)
	if err != nil || len(found) > 0 {
		return found, err
	}
	return findRefused(ctx, m), nil
}

// refusal matches a line of the journal in which the kubelet ends because of a checkpoint. It has the time, and the name
// of the file.
var refusal = regexp.MustCompile(`(?m)^(\d+\.\d+) .*(?:could not restore state from checkpoint.*/|failed to get checkpoint )(\w+_state)\b`)

// findRefused returns the checkpoints that the kubelet has refused in the last minute, and that have not changed since.
// Only the kubelet can verify their checksums.
func findRefused(ctx context.Context, m machine.Machine) (found []node.Damage) {
	if !slices.ContainsFunc(checkpoints(), m.Exists) {
		return nil
	}
	log, err := machine.Output(ctx, nil, "journalctl", "--quiet", "--output=short-unix", "--since=-1min", "--lines=300",
		"_SYSTEMD_UNIT="+layout.KubeletService)
	if err != nil {
		return nil // a machine without a journal can still be changed
	}
	refused := map[string]float64{} // seconds since 1970, by the name of the file
	for _, match := range refusal.FindAllStringSubmatch(log, -1) {
		refused[match[2]], _ = strconv.ParseFloat(match[1], 64) // the pattern admits only numbers
	}
	for _, file := range checkpoints() {
		at := time.UnixMicro(int64(refused[path.Base(file)] * 1e6))
		if info, err := os.Stat(m.Path(file)); err == nil && at.After(info.ModTime()) {
			found = append(found, node.Damage{Path: file, Why: "the kubelet refuses it"})
		}
	}
	return found
}
