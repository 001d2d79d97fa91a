package node

import "net/netip"

// Probe asks a machine to try what its pods need of the network.
type Probe struct {
	Pod     netip.Addr     `json:"pod,omitzero"` // the pod in whose network namespace it tries; zero for the machine's own
	Service netip.AddrPort `json:"service"`      // must take a connection
	DNS     netip.AddrPort `json:"dns,omitzero"` // must resolve Name to Service's address; zero to leave that out
	Name    string         `json:"name"`
	Peers   []netip.Addr   `json:"peers"` // must answer pings
}

// Probed is the answer to a Probe. It is zero if all works.
type Probed struct {
	Service string       `json:"service,omitempty"` // why it failed
	DNS     string       `json:"dns,omitempty"`
	Silent  []netip.Addr `json:"silent,omitempty"` // of Peers
}
