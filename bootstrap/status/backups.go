package status

import (
	"bytes"
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/host"
)

// statusBackups reports the scheduled backups. Their history is in etcd, and each machine also keeps its own, for when
// etcd did not answer.
func statusBackups(ctx context.Context, f *fleet.Fleet, s *status.Status) {
	if f.Cluster.Backup == nil {
		return
	}
	seen := backupsSeen{block: *f.Cluster.Backup, now: clusterTime(f, time.Now())}
	var mu sync.Mutex
	// Machines and members that do not answer are told of already.
	_ = fleet.ForEach(f.ControlPlanes(), func(m *fleet.Machine) error {
		units, asked := backupUnits(ctx, f, m)
		since := settingsWritten(ctx, m)
		inEtcd, etcdErr := historyInEtcd(ctx, f, m)
		onDisk, diskErr := historyOn(ctx, m)
		mu.Lock()
		defer mu.Unlock()
		if asked {
			seen.units = append(seen.units, nodeUnits{m.Node.Name, units})
		}
		seen.since = later(seen.since, since)
		if etcdErr == nil {
			seen.history.Merge(inEtcd)
		}
		if diskErr == nil {
			seen.history.Merge(onDisk)
		}
		return nil
	})
	seen.next = func(schedule string, since time.Time) (time.Time, error) { return nextDue(ctx, f, schedule, since) }
	s.Backups = seen.status()
	s.Problems = append(s.Problems, seen.problems()...)
}

// backupUnits returns the states of the machine's backup units, as systemd names them, by unit. It returns false if the
// machine cannot be asked.
func backupUnits(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) (map[string]string, bool) {
	if m.Host == nil {
		return nil, false
	}
	var names []string
	for _, t := range turnUnits(*f.Cluster.Backup) {
		names = append(names, t.unit+".timer", t.unit+".service")
	}
	var said bytes.Buffer
	err := m.Host.Run(ctx, host.Command{Args: append([]string{"systemctl", "is-active"}, names...), Stdout: &said})
	var one *host.RunError // of units that are not active the exit status tells, too
	if err != nil && !errors.As(err, &one) {
		return nil, false // the machine was lost meanwhile, which others tell
	}
	states := map[string]string{}
	for i, state := range strings.Fields(said.String()) {
		if i < len(names) {
			states[names[i]] = state
		}
	}
	return states, true
}

// settingsWritten returns when the machine's backup settings were last written; zero if that is unknown. An earlier
// schedule may not have applied.
func settingsWritten(ctx context.Context, m *fleet.Machine) time.Time {
	if m.Host == nil {
		return time.Time{}
	}
	var said bytes.Buffer
	stat := host.Command{Args: []string{"stat", "-c", "%Y", schedule.SettingsPath}, Stdout: &said}
	if err := m.Host.Run(ctx, stat); err != nil {
		return time.Time{}
	}
	seconds, err := strconv.ParseInt(strings.TrimSpace(said.String()), 10, 64)
	if err != nil {
		return time.Time{}
	}
	return time.Unix(seconds, 0)
}

// nextDue returns when the schedule is next due after since; zero for never. The first control plane that answers computes it.
func nextDue(ctx context.Context, f *fleet.Fleet, sched string, since time.Time) (time.Time, error) {
	err := errUnreached
	for _, m := range f.ControlPlanes() {
		if m.Host == nil {
			continue
		}
		var said bytes.Buffer
		if err = m.Host.Run(ctx, host.Command{Args: schedule.NextElapseCommand(sched, since), Stdout: &said}); err == nil {
			return schedule.ParseNextElapse(said.String())
		}
	}
	return time.Time{}, err
}

func historyInEtcd(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) (schedule.History, error) {
	if connectionFailed(m) {
		return schedule.History{}, errUnreached
	}
	client, err := m.Etcd()
	if err != nil {
		return schedule.History{}, err
	}
	defer client.Close()
	return schedule.ReadHistory(ctx, client)
}

func historyOn(ctx context.Context, m *fleet.Machine) (schedule.History, error) {
	if m.Host == nil {
		return schedule.History{}, errUnreached
	}
	files, err := fleet.ReadFiles(ctx, m, []string{schedule.HistoryPath})
	if err != nil {
		return schedule.History{}, err
	}
	return schedule.DecodeHistory(files[schedule.HistoryPath])
}
