package quorum

import (
	"errors"
	"fmt"
	"testing"

	"github.com/slipway/slipway/internal/client/etcd"
)

// TestCheckSpare asks about the first member. In a state, + is a healthy voter, - one that is not, and l a learner.
func TestCheckSpare(t *testing.T) {
	for state, want := range map[string]struct{ restart, downtime, removal bool }{
		"+":     {true, false, false},
		"++":    {true, false, true},
		"++l":   {true, false, true},
		"+++":   {true, true, true},
		"++-":   {false, false, false},
		"-++":   {true, true, true},
		"--+":   {false, false, false},
		"+++-":  {false, false, true},
		"++++-": {true, true, true},
		"+++--": {false, false, false},
		"l+--":  {true, true, true},
	} {
		var list []etcd.Member
		for i, s := range state {
			list = append(list, etcd.Member{ID: uint64(i + 1), Name: fmt.Sprint("cp-", i+1), Learner: s == 'l'})
		}
		q := Of(list, func(m etcd.Member) error {
			if state[m.ID-1] == '-' {
				return errors.New("it is off")
			}
			return nil
		})
		for absence, spared := range map[Absence]bool{Restart: want.restart, Downtime: want.downtime, Removal: want.removal} {
			if err := q.CheckSpare(q.All[0], absence); (err == nil) != spared {
				t.Errorf("%s, absence %d: got %v, want spared = %t", state, absence, err, spared)
			}
		}
	}
}
