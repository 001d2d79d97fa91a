package report

import "fmt"

const (
	longestOutage = 1.0   // seconds
	failedShare   = 0.001 // of requests, without a retry
)

// thresholds holds the API's goals for one kind of drill. The Service's goals are the same in all drills.
type thresholds struct {
	outage float64 // longest allowed API outage in seconds; 0 for no limit
	each   bool    // single requests that fail count, too
	breaks bool    // the cluster is broken, and has to come back
	moves  float64 // seconds until a StatefulSet's pod must run elsewhere; 0 if none moves
	anew   bool    // a watch from before has to end, and begin anew from a list
}

// thresholdsFor returns the goals of the named drill. A load balancer needs a second or two to notice a dead server, so
// drills that break one limit the outage and not the number of failed requests.
func thresholdsFor(drill string) thresholds {
	switch drill {
	case "leader-loss", "disk-full":
		return thresholds{outage: 3, breaks: true}
	case "machine-loss":
		return thresholds{outage: 3, breaks: true, moves: 60}
	case "node-loss":
		return thresholds{outage: 10, breaks: true}
	case "quorum-loss", "etcd-restore":
		return thresholds{breaks: true, anew: true}
	}
	return thresholds{outage: longestOutage, each: true}
}

func (b thresholds) wanted() string {
	if b.outage == 0 {
		return "they end"
	}
	return fmt.Sprintf("none over %g s", b.outage)
}
