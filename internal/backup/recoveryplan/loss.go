package recoveryplan

import (
	"slices"

	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
)

// BeginAgain is the way on for a cluster that has lost most control planes before etcd has started.
const BeginAgain = "`slipway destroy --accept skip-machines`, and then `slipway apply`"

// TooFewAnswer is the remedy if the control planes that answer cannot have a quorum.
const TooFewAnswer = "too few control planes answer: check their power, their network and their sshd. If they are gone for good, " +
	"`slipway doctor` says how the cluster comes back"

// Loss returns the way on without the silent machines, as far as the state tells it. An apply removes them only while
// etcd has a quorum, and no rollback is unfinished.
func Loss(s *statedir.State, silent ...string) string {
	switch {
	case LacksMajority(s, silent):
		return TooFewAnswer
	case s.VersionChange().Unfinished() && s.VersionChange().Back:
		return remedy.LossThen("run `slipway rollback`", silent...)
	}
	return remedy.Loss(silent...)
}

// LacksMajority reports whether the control planes that were applied have no quorum without the silent machines.
func LacksMajority(s *statedir.State, silent []string) bool {
	var voters, answering int
	for _, n := range s.AppliedNodes() {
		if n.Role != config.ControlPlane {
			continue
		}
		voters++
		if !slices.Contains(silent, n.Name) {
			answering++
		}
	}
	return voters > 0 && !status.NewMajority(voters, answering).HasQuorum()
}
