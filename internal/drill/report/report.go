package report

import "time"

// FormatVersion is the version of a [Report]'s JSON format. It changes if an older reader would misread a new report.
const FormatVersion = 1

// Report is the result of a drill. Times are in seconds after Began. docs/manual/drills.md describes the JSON form.
type Report struct {
	Format  int       `json:"format"`
	Drill   string    `json:"drill"` // "upgrade", "watch", "leader-loss", …
	Cluster string    `json:"cluster"`
	From    string    `json:"from,omitempty"` // versions of Kubernetes
	To      string    `json:"to,omitempty"`
	Began   time.Time `json:"began"`
	Seconds float64   `json:"seconds"`

	Endpoint string  `json:"endpoint"` // the API endpoint that received the requests
	Via      string  `json:"via"`      // where they were sent from: "this machine", or a node
	Rate     float64 `json:"rate"`     // requests per second
	PollRate float64 `json:"pollRate"` // per second and node
	Late     float64 `json:"late"`     // longest delay in sending a request, in seconds

	Interrupted bool   `json:"interrupted,omitempty"`
	Failure     string `json:"failure,omitempty"` // the error of the drill's own operations, if any

	Recovery *Recovery `json:"recovery,omitempty"` // nil unless the drill injected a fault
	Loss     *DataLoss `json:"loss,omitempty"`     // nil unless etcd was restored to an earlier state

	Met     bool        `json:"met"` // all goals were met
	Goals   []Goal      `json:"goals"`
	API     Stats       `json:"api"`
	Service Stats       `json:"service"`
	Writes  WriteCheck  `json:"writes"`
	Watch   WatchCheck  `json:"watch"`
	Objects ObjectCheck `json:"objects"`
	Outages []Outage    `json:"outages"` // longest first
	Stages  []Stage     `json:"stages"`  // in the order of their beginnings
	Changes []Change    `json:"changes"`
	Samples []Sample    `json:"samples"` // in the order in which they were due
	Nodes   []Machine   `json:"nodes"`
}

// Machine is the name and role of a node in the drilled cluster.
type Machine struct {
	Name string `json:"name"`
	Role string `json:"role"`
}

// WriteCheck is the result of checking that the cluster kept every write that the API acknowledged.
type WriteCheck struct {
	Unchecked    string   `json:"unchecked,omitempty"` // why they could not be compared
	Acknowledged int      `json:"acknowledged"`
	Unknown      int      `json:"unknown"`         // failed twice, so that they may be there or not
	Lost         []string `json:"lost,omitempty"`  // each with what was expected and what is there
	Stale        []string `json:"stale,omitempty"` // reads that gave an older value than was acknowledged before them
	// Backwards are writes that were acknowledged with a revision no later than one which was acknowledged before they
	// were sent.
	Backwards []string `json:"backwards,omitempty"`
}

// WatchCheck is the result of checking that a watch delivered an event for every acknowledged write.
type WatchCheck struct {
	Unchecked string   `json:"unchecked,omitempty"`
	Seen      int      `json:"seen"`              // acknowledged writes that the watch delivered
	Missed    []string `json:"missed,omitempty"`  // acknowledged writes that were never seen
	Breaks    int      `json:"breaks"`            // how often the watch ended and was started again
	Redials   int      `json:"redials,omitempty"` // how often that needed a new connection
	Relists   int      `json:"relists"`           // how often it had expired and needed a new list
	Delay     float64  `json:"delay"`             // longest from a write's acknowledgement to its event, in seconds
}

// ObjectCheck is the result of comparing the cluster's ConfigMaps, Secrets and Deployments before and after a drill.
type ObjectCheck struct {
	Unchecked string   `json:"unchecked,omitempty"`
	Compared  int      `json:"compared"`
	Lost      []string `json:"lost,omitempty"`
	Changed   []string `json:"changed,omitempty"` // changed without a recorded writer
	ByDesign  int      `json:"byDesign"`          // changed by Slipway or Kubernetes, as expected
	Others    []string `json:"others,omitempty"`  // changed by another client, with its name
}
