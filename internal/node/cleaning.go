package node

// Cleaning says how Clean takes a cluster off the machine.
type Cleaning struct {
	Owner     Owner    `json:"owner"`               // a machine of another cluster or node is refused
	Purge     bool     `json:"purge,omitempty"`     // delete etcd's data, too, which is otherwise moved aside
	Force     bool     `json:"force,omitempty"`     // clean also a machine whose inventory is lost
	Addresses []string `json:"addresses,omitempty"` // virtual addresses that must not stay on an interface
	Binary    string   `json:"binary,omitempty"`    // a slipway outside of its home, removed at the end; "" to leave it
}
