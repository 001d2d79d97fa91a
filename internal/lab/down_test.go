//go:build linux

package lab

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
)

// A machine's cable keeps its name when others go, and a new machine gets a free one.
func TestNumbersOfCables(t *testing.T) {
	l := &Lab{state: state{Name: "default", Machines: []Machine{{Name: "a"}, {Name: "b"}, {Name: "c"}}}}
	l.state.forget("b")
	if got, want := l.state.numbers(), (map[string]int{"a": 1, "c": 3}); !maps.Equal(got, want) {
		t.Errorf("after b has gone: %v, want %v", got, want)
	}
	l.state.include(Machine{Name: "d"})
	l.state.include(Machine{Name: "e"})
	if got, want := l.state.numbers(), (map[string]int{"a": 1, "c": 3, "d": 2, "e": 4}); !maps.Equal(got, want) {
		t.Errorf("after d and e have come: %v, want %v", got, want)
	}
	if got := l.instance(1).network().veth; got != "v-default-3" {
		t.Errorf("the cable of c is %s", got)
	}
}

// Nothing is removed if one of the machines is not there.
func TestRemoveUnknownMachine(t *testing.T) {
	l := &Lab{dir: t.TempDir(), state: state{Version: stateVersion, Name: "gone", Machines: []Machine{{Name: "a"}, {Name: "b"}}}}
	if err := l.save(); err != nil {
		t.Fatal(err)
	}
	if err := RemoveMachines(l.dir, "a", "nope"); err == nil || !strings.Contains(err.Error(), `no machine "nope"; it has ["a" "b"]`) && !strings.Contains(err.Error(), "needs root") {
		t.Errorf("%v", err)
	}
	if now, err := Open(l.dir); err != nil || len(now.Machines()) != 2 {
		t.Errorf("%+v, %v", now, err)
	}
}

// Down deletes the whole folder, so Up takes none with other files. It takes what a killed Up has left.
func TestUpRefusesAFolderWithOtherFiles(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // with an empty cache, Up then ends before it makes a machine
	for name, refused := range map[string]bool{"letters.txt": true, lockFile: false, "." + stateFile + "123": false, stateFile: false} {
		c := testConfig("foreign", t.TempDir(), "10.79.10.0/28")
		c.Cache = t.TempDir()
		if err := os.WriteFile(filepath.Join(c.Dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Up(ctx, c, event.Discard); err == nil || strings.Contains(err.Error(), "but no lab") != refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRemedyOfABrokenMachine(t *testing.T) {
	here, err := filepath.Abs(".")
	if err != nil {
		t.Fatal(err)
	}
	for want, l := range map[string]*Lab{
		"`slipway lab down b` removes":                {dir: filepath.Join(here, "build/lab"), state: state{Name: "default"}},
		"`slipway lab down --name two b` removes":     {dir: filepath.Join(here, "build/lab-two"), state: state{Name: "two"}},
		"`slipway lab down --dir /srv/lab b` removes": {dir: "/srv/lab", state: state{Name: "two"}},
	} {
		l.state.Machines = []Machine{{Name: "b", Address: netip.MustParseAddr("10.77.0.2")}}
		if got := exit.Remedy(bootError(errors.New("no boot"), l.instance(0))); !strings.HasPrefix(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// A machine goes with all that it had on the host, and the other one keeps running.
func TestRemoveOneMachine(t *testing.T) {
	l := upTest(t, "less", "10.79.9.0/28")
	if err := RemoveMachines(l.dir, "a"); err != nil {
		t.Fatal(err)
	}
	l, err := Open(l.dir)
	if err != nil {
		t.Fatal(err)
	}
	if left := l.Machines(); len(left) != 1 || left[0].Name != "b" {
		t.Fatalf("the lab has %v", left)
	}
	if _, err := l.Exec(t.Context(), "b", "true"); err != nil {
		t.Errorf("the other machine: %v", err)
	}
	for _, trace := range traces(t, "less", l.dir) {
		if trace == "link v-less-1" || strings.Contains(trace, "lab-less-a") {
			t.Errorf("left behind: %s", trace)
		}
	}
}
