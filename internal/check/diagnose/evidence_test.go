package diagnose_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/check/diagnose"
	"github.com/slipway/slipway/internal/check/status"
)

// TestWrongLocalClock checks that the clock of the operator's computer neither hides problems nor adds any.
func TestWrongLocalClock(t *testing.T) {
	const (
		oldFault = "a readiness probe runs a program that the slimmer image no longer has"
		newFault = "a node has reached its kubelet's limit of pods"
	)
	for _, c := range []struct {
		recording      string
		offset         time.Duration
		onlyKubeconfig bool
	}{
		{oldFault, -3 * time.Hour, false},
		{oldFault, -3 * time.Hour, true},
		{newFault, 3 * time.Hour, false},
	} {
		diagnosis := func(offset time.Duration) string {
			e := readRecordings(t).evidence(t, c.recording)
			if c.onlyKubeconfig {
				e.Machines, e.Status = nil, nil
			}
			e.Now, e.Skew = e.Now.Add(offset), e.Skew-offset
			for i := range e.Machines {
				e.Machines[i].Skew -= offset
			}
			d := diagnose.Cluster(e)
			d.Findings = slices.DeleteFunc(d.Findings, func(f status.Finding) bool { return strings.HasPrefix(f.What, "its clock") })
			return describe(c.recording, d)
		}
		if diff := cmp.Diff(diagnosis(0), diagnosis(c.offset)); diff != "" {
			t.Errorf("%+v (-right clock +wrong clock):\n%s", c, diff)
		}
	}
}
