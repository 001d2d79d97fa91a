package status

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/check/status"
)

func TestQuorumLostHere(t *testing.T) {
	away := func(node string) status.EtcdMember { return status.EtcdMember{Node: node, Name: node, ID: node} }
	leaderless, votes := status.EtcdMember{Node: "cp-1", Answers: true}, status.EtcdMember{Node: "cp-1", ID: "1", Healthy: true}
	for name, c := range map[string]struct {
		members []status.EtcdMember
		want    string
	}{
		"two of three are away": {
			[]status.EtcdMember{leaderless, away("cp-2"), away("cp-3")}, "etcd recover --gone cp-2,cp-3` makes",
		},
		"one of two is away":          {[]status.EtcdMember{leaderless, away("cp-2")}, "etcd recover --gone cp-2` makes"},
		"an election":                 {[]status.EtcdMember{leaderless, away("cp-2"), {Node: "cp-3", ID: "3", Healthy: true}}, ""},
		"one is away":                 {[]status.EtcdMember{votes, away("cp-2"), {Node: "cp-3", ID: "3", Healthy: true}}, ""},
		"its own does not answer":     {[]status.EtcdMember{away("cp-1"), away("cp-2"), away("cp-3")}, ""},
		"it is the only one, and ill": {[]status.EtcdMember{leaderless}, ""},
	} {
		got := byHand{node: "cp-1"}.quorumProblems(t.Context(), c.members)
		if (len(got) == 0) != (c.want == "") || len(got) == 1 && !strings.Contains(got[0].Remedy, c.want) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
