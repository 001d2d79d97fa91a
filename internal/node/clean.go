package node

// CleanRequest asks a machine to remove the cluster and everything that Slipway installed.
type CleanRequest struct {
	Owner     Owner    `json:"owner"`               // a machine of another cluster or node is refused
	Purge     bool     `json:"purge,omitempty"`     // delete etcd's data instead of moving it aside
	Force     bool     `json:"force,omitempty"`     // clean even if the inventory is lost
	Addresses []string `json:"addresses,omitempty"` // virtual IP addresses to remove from the interfaces
	Binary    string   `json:"binary,omitempty"`    // path of another slipway binary to delete at the end, or ""
}
