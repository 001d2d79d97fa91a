package report

import "fmt"

// Goal is one thing that must hold, with what was seen.
type Goal struct {
	Name string `json:"name"`
	Want string `json:"want"`
	Got  string `json:"got"`
	Met  bool   `json:"met"`
}

const (
	longestOutage = 1.0   // seconds
	failedShare   = 0.001 // of requests, without a retry
)

// bar is what the API has to come up to in one kind of drill. The Service, which needs no API, has the same to come up to in all.
type bar struct {
	outage float64 // seconds that the API may be out at the longest; 0: as long as the recovery takes
	each   bool    // single requests that fail count, too
	breaks bool    // the cluster is broken, and has to come back
	moves  float64 // seconds until a StatefulSet's pod must run elsewhere; 0 if none moves
	anew   bool    // a watch from before has to end, and begin anew from a list
}

// barOf is that of the drill of that name. A balancer takes a second or two to see that a server does not answer, so that where one is
// broken on purpose requests fail, and what counts is how soon they do not any more.
func barOf(drill string) bar {
	switch drill {
	case "leader-loss", "disk-full":
		return bar{outage: 3, breaks: true}
	case "machine-loss":
		return bar{outage: 3, breaks: true, moves: 60}
	case "node-loss":
		return bar{outage: 10, breaks: true}
	case "quorum-loss", "etcd-restore":
		return bar{breaks: true, anew: true}
	}
	return bar{outage: longestOutage, each: true}
}

func (b bar) wanted() string {
	if b.outage == 0 {
		return "they end"
	}
	return fmt.Sprintf("none over %g s", b.outage)
}
