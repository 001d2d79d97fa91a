package components

import (
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/node"
)

// A program does not start if Slipway's deadline is longer than the operator's Lease.
func TestOperatorsLeaseTimingIsNotMixedWithOurs(t *testing.T) {
	const manager, scheduler = layout.ControllerManager, layout.Scheduler
	for name, test := range map[string]struct {
		managerFlags  map[string]string
		schedulerFile string
		want          []string // the programs that get Slipway's timing
	}{
		"other flags":           {managerFlags: map[string]string{"v": "2"}, want: []string{manager, scheduler}},
		"a duration":            {managerFlags: map[string]string{"leader-elect-lease-duration": "20s"}, want: []string{scheduler}},
		"a file without timing": {schedulerFile: "leaderElection: {leaderElect: true}", want: []string{manager, scheduler}},
		"a file with timing":    {schedulerFile: "leaderElection: {leaseDuration: 20s}", want: []string{manager}},
	} {
		in := load(t, "vip")
		in.Cluster.Flags = map[string]map[string]string{manager: test.managerFlags}
		if test.schedulerFile != "" {
			const head = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"
			in.Cluster.AddFile(scheduler, flagfile.Scheduler, config.FlagFile{})
			in.FlagFiles.Add(scheduler, flagfile.Scheduler, flagfile.File{Content: []byte(head + test.schedulerFile)})
		}
		state := in.state(t, "cp-1")
		var got []string
		for _, program := range []string{manager, scheduler} {
			if strings.Contains(string(state[string(node.StaticPodID(program))].File.Content), "--leader-elect-renew-deadline=") {
				got = append(got, program)
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: Slipway's timing is set for %v, want %v", name, got, test.want)
		}
	}
}
