package vitals

import (
	"context"
	"errors"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/facts"
	"github.com/slipway/slipway/internal/node/machine"
)

// findDrift returns a line for each of Slipway's files and settings that has changed since the last apply, and for
// each static pod with a second manifest. The lines hold no content of files. Slipway's own unfinished change is not drift.
func findDrift(ctx context.Context, m machine.Machine) (lines []string, _ error) {
	changes, uncompared := converge.Drift(ctx, m)
	for _, c := range changes {
		lines = append(lines, c.DescribeAsDrift())
	}
	files, unlisted := facts.ListManifests(m)
	declared := map[string]bool{}
	for _, file := range files {
		if pod, err := facts.ReadManifest(m, file); err == nil { // the kubelet ignores the other files
			if declared[pod.Namespace+"/"+pod.Name] {
				lines = append(lines, pod.Name+" "+node.TwoManifests)
			}
			declared[pod.Namespace+"/"+pod.Name] = true
		}
	}
	return lines, errors.Join(machine.Ignore(converge.ErrUnfinished, uncompared), unlisted)
}
