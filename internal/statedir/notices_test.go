package statedir

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

func notice(to, cluster string, revision int64, withheld bool) Notice {
	n := Notice{StopNotice: pki.StopNotice{Cluster: cluster, Revision: revision}, To: netip.MustParseAddr(to)}
	if !withheld {
		n.MAC = []byte("mac")
	}
	return n
}

func wantNotices(t *testing.T, s *State, want ...Notice) {
	t.Helper()
	if diff := cmp.Diff(want, s.Notices, cmpopts.EquateComparable(netip.Addr{})); diff != "" {
		t.Errorf("notices (-want +got):\n%s", diff)
	}
}

func TestNoticesMergeInAnyOrder(t *testing.T) {
	sent, withheld := notice("10.0.0.1", "a", 20, false), notice("10.0.0.1", "a", 30, true)
	ofCopy, toOther := notice("10.0.0.1", "b", 5, false), notice("10.0.0.2", "a", 10, false)
	all := []Notice{notice("10.0.0.1", "a", 10, false), notice("10.0.0.1", "a", 20, true), sent, sent, withheld, ofCopy, toOther}
	keys, err := pki.Create(&config.Cluster{PKI: config.PKI{Algorithm: "ecdsa-p256", Lifetime: time.Hour, CALifetime: time.Hour}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		var s State
		for _, n := range all {
			s.AddNotices(n)
		}
		wantNotices(t, &s, sent, withheld, ofCopy, toOther)
		s.ReleaseNotices(keys)
		s.AddNotices(withheld) // from an old copy of the state
		wantNotices(t, &s, Notice{StopNotice: keys.StopNotice("a", 30), To: sent.To}, ofCopy, toOther)
		slices.Reverse(all)
	}
}

func TestMergeKeepsTheNoticesOfBoth(t *testing.T) {
	first, second := notice("10.0.0.1", "a", 10, false), notice("10.0.0.2", "a", 20, false)
	states := func() (earlier, later *State) {
		return &State{Epoch: 10, Notices: []Notice{first}},
			&State{Epoch: 20, Notices: []Notice{second}, Nodes: []Node{}, Unfinished: Unfinished{Restore: new(Restore)}}
	}
	earlier, later := states()
	earlier.Merge(later)
	wantNotices(t, earlier, first, second)
	earlier, later = states()
	later.Merge(earlier)
	wantNotices(t, later, first, second)
}
