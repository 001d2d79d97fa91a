package node

import "net/netip"

// Ping asks a machine whether packets of a size reach an IPv4 address without being fragmented.
type Ping struct {
	To   netip.Addr `json:"to"`
	Size int        `json:"size"` // bytes, with the IP header
}

// Pong is the answer to a Ping.
type Pong struct {
	// Largest is the largest size that was answered, at most that of the Ping. It is 0 if too little was answered to tell.
	Largest int `json:"largest"`
}
