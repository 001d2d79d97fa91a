package restoreplan

import (
	"testing"

	"github.com/slipway/slipway/internal/statedir"
)

func TestNeeds(t *testing.T) {
	unfinished := func(hasData bool) *statedir.State {
		s := new(statedir.State)
		s.BeginRestore(&statedir.Restore{File: "/a.slipway", SHA256: "aa", HasData: hasData,
			Members: "cp-1=https://10.0.0.1:2380,cp-2=https://10.0.0.2:2380,cp-3=https://10.0.0.3:2380"})
		return s
	}
	rehearsal := unfinished(false)
	rehearsal.Unfinished.Copy = statedir.Copy{ID: "copy", Of: "original"}
	one, two, three := []string{"cp-1"}, []string{"cp-1", "cp-2"}, []string{"cp-1", "cp-2", "cp-3"}
	for name, c := range map[string]struct {
		view View
		want string
	}{
		"all answer":         {View{Staying: three, InPlace: true}, "BACKUP"},
		"new machines":       {View{Staying: three}, "BACKUP --accept replace-original"},
		"two are dead":       {View{Staying: one, Dead: []string{"cp-3", "cp-2"}, InPlace: true}, "BACKUP --gone cp-2,cp-3 --accept replace-original"},
		"one of a copy dies": {View{Staying: two, Dead: []string{"cp-3"}, InPlace: true, IsCopy: true}, "BACKUP --gone cp-3"},
		"a member's data":    {View{Backup: "cp-1:/var/lib/etcd", Unproven: true, InPlace: true}, "cp-1:/var/lib/etcd --accept unproven-backup"},
		"a path with a space": {View{Backup: "my site/a.slipway", RetiredKey: true, InPlace: true},
			"'my site/a.slipway' --accept retired-key"},
		"unfinished":                   {View{Staying: three, InPlace: true, State: unfinished(true)}, "/a.slipway"},
		"unfinished, by another name":  {View{Backup: "b", SHA256: "aa", Staying: three, InPlace: true, State: unfinished(true)}, "b"},
		"unfinished, with other data":  {View{Backup: "b", Staying: three, InPlace: true, State: unfinished(false)}, "b --accept start-over"},
		"unfinished, without its file": {View{IsFileAway: true, Staying: three, InPlace: true, State: unfinished(true)}, "BACKUP --accept start-over"},
		"unfinished, and a rehearsal":  {View{Staying: three, State: rehearsal}, "/a.slipway"},
		"a majority has the data":      {View{Staying: two, Dead: []string{"cp-3"}, InPlace: true, State: unfinished(true)}, "/a.slipway --gone cp-3 --accept replace-original"},
		"a minority has the data":      {View{Staying: one, Dead: three[1:], InPlace: true, State: unfinished(true)}, "/a.slipway --gone cp-2,cp-3 --accept replace-original --accept start-over"},
		"the data is not replaced yet": {View{Staying: one, Dead: three[1:], InPlace: true, State: unfinished(false)}, "/a.slipway --gone cp-2,cp-3 --accept replace-original"},
	} {
		if got, want := Needs(c.view).String(), "`slipway backup restore "+c.want+"`"; got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
