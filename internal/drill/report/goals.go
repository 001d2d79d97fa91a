package report

import "fmt"

// Goal is one pass criterion of a drill, with the expected and the observed result.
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

// bar holds the API's goals for one kind of drill. The Service's goals are the same in all drills.
type bar struct {
	outage float64 // longest allowed API outage in seconds; 0 for no limit
	each   bool    // single requests that fail count, too
	breaks bool    // the cluster is broken, and has to come back
	moves  float64 // seconds until a StatefulSet's pod must run elsewhere; 0 if none moves
	anew   bool    // a watch from before has to end, and begin anew from a list
}

// barOf returns the goals of the named drill. A load balancer needs a second or two to notice a dead server, so drills
// that break one limit the outage and not the number of failed requests.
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
