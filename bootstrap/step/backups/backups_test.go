package backups

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/pki"
)

// maker is a control plane whose agent makes backups.
type maker struct {
	host.Host
	site   site
	broken bool
	made   []string
}

func (s site) withAgent() *maker {
	m := &maker{Host: s.host, site: s}
	s.via.Machines[0].Agent = agent.New(m, agent.BinariesWithoutContent())
	return m
}

func (m *maker) Run(_ context.Context, c host.Command) error {
	switch {
	case m.broken:
		return errors.New("the disk is full")
	case c.Args[0] == "uname":
		_, err := c.Stdout.Write([]byte("Linux x86_64\n"))
		return err
	case !slices.Contains(c.Args, call.BackupNow.Name): // it has the program
		return nil
	}
	var answer *schedule.Run
	m.made = append(m.made, m.site.backUp(m.site.via, 0, func(run *schedule.Run, _ []byte) { answer = run }))
	return json.NewEncoder(c.Stdout).Encode(answer)
}

func TestClosingBackup(t *testing.T) {
	for name, c := range map[string]struct {
		step               func(*reach.Reach) []plan.Step
		change             func(*reach.Reach, *maker)
		made, old, renewed int // backups made, and old and new copies afterwards
		warning            string
	}{
		"rotation":       {step: ClosingStep, made: 1, old: 2, renewed: 1},
		"restore":        {step: AfterRestoreStep, made: 1, old: 3, renewed: 1},
		"keys in memory": {step: ClosingStep, change: func(via *reach.Reach, _ *maker) { via.Dir.KeysInMemory = true }, made: 1, old: 3},
		"by hand":        {step: AfterRestoreStep, change: func(via *reach.Reach, _ *maker) { via.LocalNode = "cp-1" }, made: 1, old: 3},
		"off":            {step: ClosingStep, change: func(via *reach.Reach, _ *maker) { via.Cluster.Backup = nil }, old: 3},
		"failure":        {step: AfterRestoreStep, change: func(_ *reach.Reach, m *maker) { m.broken = true }, old: 3, warning: "the disk is full"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			var old []string
			for daysAgo := keptCopies; daysAgo > 0; daysAgo-- {
				old = append(old, s.backUp(s.via, daysAgo, nil))
				s.copy()
			}
			m := s.withAgent()
			if c.change != nil {
				c.change(s.via, m)
			}
			warnings, got := s.run(c.step(s.via))
			if len(m.made) != c.made || (warnings == "") != (c.warning == "") || !strings.Contains(warnings, c.warning) {
				t.Fatalf("got the backups %q and the warning %q, want %d and %q", m.made, warnings, c.made, c.warning)
			}
			if want := slices.Concat(old[len(old)-c.old:], m.made[:c.renewed]); !slices.Equal(got, want) {
				t.Errorf("got the copies %q, want %q", got, want)
			}
		})
	}
}

func TestCopyMakesOneBackupAfterARotation(t *testing.T) {
	s := newSite(t)
	old, m := s.backUp(s.via, 1, nil), s.withAgent()
	keys, at := s.via.Certs, time.Now().Add(-time.Hour)
	if err := errors.Join(keys.BeginRotation(pki.Keys(), s.via.Cluster.PKI, at), keys.SwitchKeys(at), keys.FinishRotation(at)); err != nil {
		t.Fatal(err)
	}
	m.broken = true
	if warnings, got := s.copy(); !strings.Contains(warnings, "since the rotation") || !slices.Equal(got, []string{old}) {
		t.Errorf("got %q with the warning %q, want the old backup, and a warning", got, warnings)
	}
	m.broken = false
	s.copy()
	if warnings, got := s.copy(); warnings != "" || len(m.made) != 1 || !slices.Contains(got, m.made[0]) {
		t.Errorf("got the backups %q, the copies %q and the warning %q, want one new backup and its copy", m.made, got, warnings)
	}
}
