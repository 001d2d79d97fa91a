package check

// ZoneLoss is what would stop working if all machines of one zone failed at once. Workloads are "Kind namespace/name".
type ZoneLoss struct {
	Zone     string   `json:"zone"`
	Quorum   bool     `json:"quorum,omitempty"`   // etcd loses it, so the API stops and no pod moves
	Endpoint bool     `json:"endpoint,omitempty"` // no machine is left to answer there
	DNS      bool     `json:"dns,omitempty"`      // all Ready pods of the cluster's DNS are in the zone
	Movable  []string `json:"movable,omitempty"`  // all their Ready pods are in the zone; some can start elsewhere
	Tied     []string `json:"tied,omitempty"`     // as Movable, but none can

	Unchecked []string `json:"unchecked,omitempty"` // what was left out, such as "workloads"
}
