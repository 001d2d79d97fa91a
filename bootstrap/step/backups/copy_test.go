package backups

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/reach/reachtest"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
)

// site is a cluster whose first control plane is a folder.
type site struct {
	*testing.T
	via  *reach.Reach
	host reachtest.DirHost
}

func newSite(t *testing.T) site {
	s := site{T: t, via: reachtest.New(t)}
	s.host = reachtest.DirHost{Unprivileged: reachtest.Unprivileged{Local: host.NewLocal()}, Root: t.TempDir()}
	s.via.Cluster.Backup = &config.Backup{}
	s.via.Machines = []*reach.Machine{s.via.NewMachine(s.via.Cluster.ControlPlanes()[0])}
	s.via.Machines[0].Host = s.host
	return s
}

// backUp gives the control plane a backup of the cluster of, and returns its name. change may falsify it first.
func (s site) backUp(of *reach.Reach, daysAgo int, change func(run *schedule.Run, content []byte)) string {
	s.Helper()
	taken := time.Now().AddDate(0, 0, -daysAgo)
	path, _ := reachtest.NewArchive(s.T, of, func(c *archive.Contents) { c.Manifest.Taken = taken })
	content, err := os.ReadFile(path)
	if err != nil {
		s.Fatal(err)
	}
	name := schedule.ArchiveName("prod", taken)
	place := "/var/backups/slipway/" + name
	run := &schedule.Run{Began: taken, Archive: name, Places: []string{place}, Bytes: int64(len(content))}
	if change != nil {
		change(run, content)
	}
	history, err := json.Marshal(schedule.History{Backup: run})
	if err != nil {
		s.Fatal(err)
	}
	s.host.Write(s.T, map[string]string{place: string(content), schedule.HistoryPath: string(history)})
	return name
}

func (s site) copy() (warnings string, names []string) { return s.run(CopyStep(s.via)) }

// run runs the steps, and returns their warnings and the names in the state directory's folder.
func (s site) run(steps []plan.Step) (warnings string, names []string) {
	s.Helper()
	s.via.Sink = event.SinkFunc(func(e event.Event) {
		if e.Kind == event.Warning {
			warnings += e.Message
		}
	})
	for _, step := range steps {
		if err := step.Run(s.Context()); err != nil {
			s.Fatalf("a copy must not fail the command: %v", err)
		}
	}
	entries, _ := os.ReadDir(filepath.Join(s.via.Dir.Path(), statedir.Backups))
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return warnings, names
}

func TestCopiesAreBoundedAndSpareTheUsersFiles(t *testing.T) {
	s := newSite(t)
	own := schedule.ArchiveName("prod", time.Now().AddDate(-1, 0, 0))
	reachtest.DirHost{Root: s.via.Dir.Path()}.Write(t, map[string]string{statedir.Backups + "/" + own: "from backup create"})
	var made []string
	for daysAgo := 4; daysAgo > 0; daysAgo-- {
		made = append(made, s.backUp(s.via, daysAgo, nil))
		s.copy()
	}
	if err := os.RemoveAll(filepath.Join(s.host.Root, "var/backups")); err != nil { // what is there is not fetched again
		t.Fatal(err)
	}
	want := append([]string{own}, made[1:]...)
	if warnings, got := s.copy(); warnings != "" || !slices.Equal(got, want) {
		t.Errorf("got %q with the warning %q, want %q without one", got, warnings, want)
	}
}

func TestNewerCopiesLeaveASparedOne(t *testing.T) {
	s := newSite(t)
	var made []string
	for daysAgo := keptCopies + 2; daysAgo > 0; daysAgo-- {
		made = append(made, s.backUp(s.via, daysAgo, nil))
		s.copy()
		if err := SpareCopy(s.via.Dir.Path(), made[0]); err != nil {
			t.Fatal(err)
		}
	}
	want := slices.Delete(made, 1, 2)
	if warnings, got := s.copy(); warnings != "" || !slices.Equal(got, want) {
		t.Errorf("got %q with the warning %q, want %q without one", got, warnings, want)
	}
}

func TestBadBackupsAreNotCopied(t *testing.T) {
	s := newSite(t)
	for want, change := range map[string]func(*schedule.Run, []byte){
		"is damaged":      func(_ *schedule.Run, content []byte) { content[len(content)/2]++ },
		"sends more than": func(run *schedule.Run, _ []byte) { run.Bytes-- },
		"no room":         func(run *schedule.Run, _ []byte) { run.Bytes = 1 << 60 },
		"is no backup":    func(run *schedule.Run, _ []byte) { run.Archive = "../" + run.Archive },
		"another time":    func(run *schedule.Run, _ []byte) { run.Archive = "prod-20991231T000000Z.slipway" },
	} {
		s.backUp(s.via, 1, change)
		if warnings, got := s.copy(); !strings.Contains(warnings, want) || len(got) > 0 {
			t.Errorf("got %q with the warning %q, want no file, and %q", got, warnings, want)
		}
	}
	s.backUp(s.via, 1, nil)
	s.via.Certs = nil
	if warnings, got := s.copy(); !strings.Contains(warnings, "has not signed") || len(got) > 0 {
		t.Errorf("got %q with the warning %q, want no file of another cluster", got, warnings)
	}
}

func TestNoCopyWithoutItsKey(t *testing.T) {
	s := newSite(t)
	s.backUp(s.via, 1, nil)
	s.via.Dir.KeysInMemory = true
	if warnings, got := s.copy(); warnings != "" || len(got) > 0 {
		t.Errorf("got %q with the warning %q, want nothing", got, warnings)
	}
}

func TestSlowCopyEndsEarly(t *testing.T) {
	for size, want := range map[int64]error{1000: nil, 100000: errTooSlow} {
		began := time.Now().Add(-2 * trialTime)
		w := transfer{to: io.Discard, size: size, began: began, deadline: began.Add(10 * time.Minute), abort: func(error) {}, sink: event.Discard}
		if _, err := w.Write(make([]byte, 100)); !errors.Is(err, want) {
			t.Errorf("100 of %d bytes: got %v, want %v", size, err, want)
		}
	}
}
