package node

import (
	"net/netip"
	"time"
)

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

// ProbeRequest asks a machine to test the connections to a Service, to DNS and to other pods.
type ProbeRequest struct {
	Pod     netip.Addr     `json:"pod,omitzero"` // test from the pod with this address; zero for the machine itself
	Service netip.AddrPort `json:"service"`      // must accept a TCP connection
	DNS     netip.AddrPort `json:"dns,omitzero"` // must resolve Name to Service's address; zero to skip
	Name    string         `json:"name"`
	Peers   []netip.Addr   `json:"peers"` // must answer pings

	NoHostDNS bool `json:"noHostDNS,omitempty"` // only Pod must reach DNS, and its machine need not
}

// ProbeResult is the response to a [ProbeRequest]. It is zero if everything works.
type ProbeResult struct {
	Service string       `json:"service,omitempty"` // why the connection failed
	DNS     string       `json:"dns,omitempty"`     // why the lookup failed
	Silent  []netip.Addr `json:"silent,omitempty"`  // the peers that did not answer
}

// YieldRequest asks a machine to give up the control plane's virtual IP address, and not to take it for a time.
type YieldRequest struct {
	File    string        `json:"file"` // path of the file that keepalived's check reads
	Address netip.Addr    `json:"address"`
	For     time.Duration `json:"for"` // nanoseconds; 0 lets the machine take the address again
}
