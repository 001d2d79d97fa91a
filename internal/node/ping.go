package node

import "net/netip"

// PingRequest asks a machine whether packets of a given size reach an address without fragmentation.
type PingRequest struct {
	To   netip.Addr `json:"to"`
	Size int        `json:"size"` // bytes, with the IP header
}

// PingResult is the response to a [PingRequest].
type PingResult struct {
	// Largest is the largest packet size that was answered, in bytes, and at most [PingRequest.Size]. It is 0 if even small
	// packets got no answer.
	Largest int `json:"largest"`
}
