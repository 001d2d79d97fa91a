package status

// Network is the pod network.
type Network struct {
	MTU   int    `json:"mtu"`             // of pods; the smallest, if nodes differ
	Paths []Path `json:"paths,omitempty"` // those that were tried
}

// Path is the way between two nodes, tried with a large packet.
type Path struct {
	From    string `json:"from"`
	To      string `json:"to"`
	Size    int    `json:"size"`    // bytes that should get through
	Largest int    `json:"largest"` // bytes that did; 0 if pings are not answered
}
