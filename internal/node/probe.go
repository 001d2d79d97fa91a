package node

import "net/netip"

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
