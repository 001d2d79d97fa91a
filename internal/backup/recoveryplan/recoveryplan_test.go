package recoveryplan

import (
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/check/life"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
)

// connected returns a voter on a machine that the command has logged in to.
func connected(name, unfit string) Plane {
	return Plane{Name: name, Declared: true, Votes: true, Connected: true, InCluster: true, Unfit: unfit}
}

// away returns a voter on a machine that the command could not log in to.
func away(name string, is life.Liveness) Plane {
	return Plane{Name: name, Declared: true, Votes: true, Life: life.Verdict{Liveness: is, Seen: "is away", Remedy: "log in"}}
}

func TestIsLost(t *testing.T) {
	fit, silent := connected("cp-1", ""), away("cp-2", life.Silent)
	for name, c := range map[string]struct {
		view View
		want bool
	}{
		"etcd has a leader":       {View{}, false},
		"one of three is silent":  {View{Planes: []Plane{fit, silent, connected("cp-3", "")}}, false},
		"two of three are silent": {View{Planes: []Plane{fit, silent, away("cp-3", life.Silent)}}, true},
		"the other has no data":   {View{Planes: []Plane{fit, silent, connected("cp-3", "has no data")}}, true},
		"the other is alive":      {View{Planes: []Plane{fit, silent, away("cp-3", life.Alive)}}, false},
		"the endpoint serves":     {View{Planes: []Plane{fit, silent, away("cp-3", life.Silent)}, EndpointServes: true}, false},
		"a new one serves":        {View{Planes: []Plane{fit, silent, {Name: "cp-4", Life: life.Verdict{Liveness: life.Serving}}}}, false},
		"a learner is no voter":   {View{Planes: []Plane{fit, silent, {Name: "cp-3", Connected: true, Learns: true}}}, true},
	} {
		if got := c.view.IsLost(); got != c.want {
			t.Errorf("%s: IsLost is %t, want %t", name, got, c.want)
		}
	}
}

func TestRemedy(t *testing.T) {
	fit, silent := connected("cp-1", ""), away("cp-3", life.Silent)
	unmounted, undeclared := connected("cp-2", "has no data"), fit
	unmounted.DataMissing, undeclared.Declared = true, false
	for name, c := range map[string]struct {
		view View
		want string
	}{
		"a disk and a machine": {
			View{Planes: []Plane{fit, unmounted, silent}},
			"`slipway etcd recover --gone cp-3 --accept data-loss=cp-2`",
		},
		"one is proven off, and a silent one has no vote": {
			View{Planes: []Plane{fit, away("cp-2", life.Off), silent, {Name: "cp-4"}}},
			"`slipway etcd recover --gone cp-3,cp-4`",
		},
		"one runs, and refuses the login": {
			View{Planes: []Plane{fit, away("cp-2", life.Alive), silent, away("cp-4", life.Off)}},
			"cp-2 is away, and a recovery could not stop its etcd: log in",
		},
		"the last one has left the file": {
			View{Planes: []Plane{undeclared, away("cp-2", life.Off), silent}},
			remedy.Declare("cp-1"),
		},
		"the survivor is dead": {
			View{Planes: []Plane{fit, connected("cp-2", "has no data"), silent}, Survivor: "cp-3", Snapshot: "/my state/s.slipway"},
			"`slipway backup restore '/my state/s.slipway' --gone cp-3",
		},
		"only a learner has data": {
			View{Planes: []Plane{{Name: "cp-1", Connected: true, Learns: true, InCluster: true}, silent}},
			"`slipway backup restore cp-1:/var/lib/etcd --gone cp-3",
		},
	} {
		for table, hasFile := range map[remedy.Table]bool{remedy.WithFile: true, remedy.OnNode: false} {
			c.view.Remedies = table
			got := c.view.Remedy()
			if !strings.Contains(got, c.want) {
				t.Errorf("%s: got %q, want %q in it", name, got, c.want)
			}
			if deletes := strings.Contains(got, "`delete node \"cp-3\"`"); deletes != hasFile {
				t.Errorf("%s: got %q, want the deletion of cp-3: %t", name, got, hasFile)
			}
		}
	}
}

func TestLacksNamesAllAtOnce(t *testing.T) {
	v := View{Planes: []Plane{
		connected("cp-1", ""),
		{Name: "cp-2", Connected: true, DataMissing: true},
		{Name: "cp-3", Connected: true, OldData: "/data/etcd"},
		away("cp-4", life.Silent),
		away("cp-5", life.Silent),
	}}
	given := Command{From: "cp-1", Gone: []string{"cp-5"}}
	what, how := v.Lacks(given)
	for _, want := range []string{"whether cp-4 are dead", "data of cp-2 is missing", "cp-3 was installed again, and /data/etcd still has data"} {
		if !strings.Contains(what, want) {
			t.Errorf("got %q, want %q in it", what, want)
		}
	}
	if want := "`slipway etcd recover --gone cp-4,cp-5 --accept data-loss=cp-2,cp-3 --survivor cp-1`"; !strings.HasSuffix(how, want) {
		t.Errorf("got the remedy %q, want %q", how, want)
	}
	if what, _ := v.Lacks(v.Needs(given)); what != "" {
		t.Errorf("the printed command is refused: %s", what)
	}
}

func TestLoss(t *testing.T) {
	applied := func(change statedir.VersionChange) *statedir.State {
		s := new(statedir.State)
		s.SetNodes([]config.Node{
			{Name: "cp-1", Role: config.ControlPlane}, {Name: "cp-2", Role: config.ControlPlane},
			{Name: "cp-3", Role: config.ControlPlane}, {Name: "w-1", Role: config.Worker},
		})
		s.SetVersionChange(change)
		return s
	}
	var none statedir.VersionChange
	rollback := statedir.VersionChange{From: "1.36.8", To: "1.37.3", Begun: time.Now(), Back: true}
	for name, c := range map[string]struct {
		state  *statedir.State
		silent []string
		want   string
	}{
		"a minority":    {applied(none), []string{"cp-1", "w-1"}, "`slipway apply --gone cp-1,w-1`"},
		"a majority":    {applied(none), []string{"cp-1", "cp-2"}, "`slipway doctor`"},
		"in a rollback": {applied(rollback), []string{"w-1"}, "`slipway rollback`"},
	} {
		if got := Loss(c.state, c.silent...); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %s", name, got, c.want)
		}
	}
}

func TestRestoreNamesTheVersionOfTheData(t *testing.T) {
	upgrade := statedir.VersionChange{From: "1.36.8", To: "1.37.3", Begun: time.Date(2027, 1, 5, 0, 0, 0, 0, time.UTC)}
	finished := upgrade
	finished.Finished = upgrade.Begun
	applied := func(version string) statedir.Applied { return statedir.Applied{Kubernetes: version} }
	for name, c := range map[string]struct {
		state statedir.State
		want  string // "" for no advice
	}{
		"no upgrade":       {statedir.State{Applied: applied("1.37.3")}, ""},
		"a declared patch": {statedir.State{Applied: applied("1.37.2")}, ""},
		"a declared one":   {statedir.State{Applied: applied("1.36.8")}, "so write `kubernetes = \"1.36.8\"`"},
		"an unfinished one": {
			statedir.State{Applied: applied("1.36.8"), Unfinished: statedir.Unfinished{Upgrade: upgrade}},
			"so write `kubernetes = \"1.36.8\"`",
		},
		"a finished one": {
			statedir.State{Applied: applied("1.37.3"), Upgraded: finished},
			"If that is from before the upgrade of 2027-01-05, write `kubernetes = \"1.36.8\"`",
		},
	} {
		_, got := View{Kubernetes: "1.37.3", State: &c.state}.Restore()
		if !strings.Contains(got, c.want) || c.want == "" && strings.Contains(got, "kubernetes") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
