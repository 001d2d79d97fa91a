package status

// Network holds the MTU of the pod network, and the results of testing it between nodes.
type Network struct {
	MTU   int       `json:"mtu"`             // of pods; the smallest, if nodes differ
	Paths []MTUTest `json:"paths,omitempty"` // those that were tried
}

// MTUTest is the result of an MTU test from one node to another.
type MTUTest struct {
	From    string `json:"from"`
	To      string `json:"to"`
	Size    int    `json:"size"`    // bytes that should get through
	Largest int    `json:"largest"` // bytes that did get through; 0 if pings are not answered
}
