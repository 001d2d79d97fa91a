package status

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
)

// statusBackups reports the scheduled backups. Their history is in etcd, and each machine also keeps its own, for when
// etcd did not answer.
func statusBackups(ctx context.Context, f *fleet.Fleet, mode mode, s *status.Status) {
	if s.BackupsOff = f.Cluster.Backup == nil; s.BackupsOff {
		return
	}
	seen := backupsSeen{block: *f.Cluster.Backup, now: clusterTime(f, time.Now()), repair: mode.repairRemedy("puts it there and starts it")}
	answered := false
	var mu sync.Mutex
	// Machines and members that do not answer are already reported.
	_ = fleet.ForEach(f.ControlPlanes(), func(m *fleet.Machine) error {
		units, asked := backupUnits(ctx, f, m)
		since := settingsWritten(ctx, m)
		inEtcd, etcdErr := historyInEtcd(ctx, f, m)
		onDisk, diskErr := historyOn(ctx, m)
		mu.Lock()
		defer mu.Unlock()
		answered = answered || asked || etcdErr == nil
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
	if !answered { // "none yet" would be a guess
		return
	}
	seen.next = func(schedule string, since time.Time) (time.Time, error) { return nextDue(ctx, f, schedule, since) }
	s.Backups = seen.status()
	addCopies(f, s.Backups)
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

// backupsSeen is what was found out about the archives that control planes make by themselves.
type backupsSeen struct {
	block   config.Backup
	history schedule.History // of the cluster and all machines that were asked
	units   []nodeUnits
	since   time.Time // when the machines were last told what to do
	now     time.Time
	repair  string                                                    // the remedy for a timer that does not run
	next    func(schedule string, since time.Time) (time.Time, error) // when a schedule comes round after a time, zero for never
}

// nodeUnits are the states of a machine's units by their names.
type nodeUnits struct {
	node   string
	states map[string]string
}

// turnUnit is a systemd timer and the service that it starts, which share a name.
type turnUnit struct {
	unit, schedule string
	what, without  string // what it makes, and what a machine does not make without it
	proofs         bool
}

// turnUnits returns the units that the backup block needs. There is one for verification only if it has a schedule.
func turnUnits(b config.Backup) []turnUnit {
	out := []turnUnit{{unit: layout.BackupUnit, schedule: b.Schedule, what: "backup", without: "it makes no backups"}}
	if b.Verify != "" {
		out = append(out, turnUnit{
			unit: layout.VerifyUnit, schedule: b.Verify, what: "proof of a backup",
			without: "it proves no backups", proofs: true,
		})
	}
	return out
}

// status returns what is shown even if nothing is wrong.
func (s *backupsSeen) status() *status.Backups {
	h := s.history
	return &status.Backups{
		Schedule: s.block.Schedule, Verify: s.block.Verify,
		Made: s.turn(h.Newest()), MakeFailed: s.turn(h.FailedBackup), Proven: s.turn(h.Verification),
		ProofFailed: s.turn(h.FailedVerification),
	}
}

func (s *backupsSeen) turn(t *schedule.Run) *status.BackupRun {
	if t == nil {
		return nil
	}
	return &status.BackupRun{
		Node: t.Node, Began: t.Began, Ahead: t.InFuture(s.now), Seconds: t.Seconds, Archive: t.Archive, Places: t.Places,
		Bytes: t.Bytes, Revision: t.Revision,
		Kept: t.NotPruned, Found: t.Verified, Open: t.Unverified, Error: t.Error,
	}
}

// problems returns what needs a human.
func (s *backupsSeen) problems() (out []check.Problem) {
	b := s.status()
	scheduled := s.turn(s.history.Backup) // one that an apply has made does not show that the timers work
	for _, u := range turnUnits(s.block) {
		good, failed := scheduled, b.MakeFailed
		if u.proofs {
			good, failed = b.Proven, b.ProofFailed
		}
		told := ""
		if failed.IsNewerThan(good) {
			told = failed.Node
			out = append(out, s.failed(u, failed))
		}
		out = append(out, s.stopped(u, told)...)
		if good != nil && good.Ahead {
			out = append(out, wrongClock(u, good))
		}
		if late := s.overdue(u, good, failed); late != nil {
			out = append(out, *late)
		}
	}
	if scheduled != nil {
		for _, kept := range scheduled.Kept {
			out = append(out, check.Problem{
				Node: scheduled.Node, What: "the last backup left more backups than are to be kept", Evidence: []string{kept},
				Remedy: "backups gather meanwhile: see to it that there is room for them",
			})
		}
	}
	return out
}

func (s *backupsSeen) failed(u turnUnit, t *status.BackupRun) check.Problem {
	p := check.Problem{
		Node: t.Node, What: fmt.Sprintf("the last %s failed, at %s", u.what, t.Began.Local().Format(time.DateTime)),
		Evidence: []string{t.Error},
		Remedy: "once the cause is fixed, the next run catches up; `systemctl start " + u.unit +
			".service` on " + s.runner(u) + " takes it at once",
	}
	if u.proofs && s.history.UnresolvedBadArchive() != nil {
		p.Remedy += "; until one is proven no older backup is deleted, so move some away if the disk is full"
	}
	return p
}

// runner names where u can be started. Only the node that made the last backup is sure to have it for a verification.
func (s *backupsSeen) runner(u turnUnit) string {
	if last := s.history.Backup; u.proofs && last != nil {
		return last.Node
	}
	return "a control plane"
}

// stopped reports machines whose timer does not run, or whose service failed last time. told is the machine whose
// failure is reported already. A successful backup on another machine does not hide these.
func (s *backupsSeen) stopped(u turnUnit, told string) (out []check.Problem) {
	units := slices.SortedFunc(slices.Values(s.units), func(a, b nodeUnits) int { return strings.Compare(a.node, b.node) })
	for _, n := range units {
		if n.states[u.unit+".timer"] != "active" {
			out = append(out, check.Problem{
				Node: n.node, What: fmt.Sprintf("its timer %s.timer does not run", u.unit), Evidence: []string{u.without},
				Remedy: s.repair,
			})
		}
		if n.states[u.unit+".service"] == "failed" && n.node != told {
			out = append(out, check.Problem{
				Node: n.node, What: fmt.Sprintf("its service %s.service failed when it ran last", u.unit),
				Remedy: "`journalctl -u " + u.unit + "` on it says why; `systemctl start " + u.unit + ".service` tries again",
			})
		}
	}
	return out
}

func wrongClock(u turnUnit, t *status.BackupRun) check.Problem {
	return check.Problem{
		Node: t.Node, What: fmt.Sprintf("the last %s is dated in the future, %s", u.what, t.Began.Local().Format(time.DateTime)),
		Evidence: []string{"its clock is or was wrong, or that of this machine"},
		Remedy: "timedatectl on each shows its clock; the next turn is taken whatever that date says, " +
			"and no retention deletes backups that are dated in the future",
	}
}

// overdue reports a backup or verification that was due and has no result, good or bad. It allows time for it to run,
// and expects no verification before there is an archive.
func (s *backupsSeen) overdue(u turnUnit, good, failed *status.BackupRun) *check.Problem {
	if u.proofs && s.history.Backup == nil {
		return nil
	}
	var since time.Time
	last := "there is no " + u.what + " yet"
	if !u.proofs && s.history.Requested != nil {
		last = "the schedule has made no backup yet"
	}
	for _, t := range []*status.BackupRun{good, failed} {
		if t == nil || t.Ahead {
			continue
		}
		since = later(since, t.Began)
		if t == good {
			last = fmt.Sprintf("the last %s is of %s", u.what, t.Began.Local().Format(time.DateTime))
		}
	}
	next := s.dueAfter(u, since)
	if next.IsZero() || s.now.Before(next.Add(schedule.RunTimeout)) {
		return nil
	}
	return &check.Problem{
		What: fmt.Sprintf("%s, and it was time for one at %s", last, next.Local().Format(time.DateTime)),
		Remedy: fmt.Sprintf("`systemctl start %[1]s.service` on %[2]s makes one at once; "+
			"`journalctl -u %[1]s` on each control plane says what became of its turn", u.unit, s.runner(u)),
	}
}

// dueAfter returns when u was first due after its last run, which is zero if there was none. It returns zero for never,
// and if no machine can tell: those are reported already.
func (s *backupsSeen) dueAfter(u turnUnit, lastRun time.Time) (next time.Time) {
	if u.proofs { // a new timer waits for its schedule
		lastRun = later(lastRun, s.since)
	}
	if !lastRun.IsZero() {
		var err error
		if next, err = s.next(u.schedule, lastRun); err != nil || next.IsZero() {
			return time.Time{}
		}
	}
	if !u.proofs && !s.since.IsZero() { // a new timer soon makes the backup that is missing
		return later(next, s.since.Add(schedule.FirstRunDelay))
	}
	return next
}

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }
