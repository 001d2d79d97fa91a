package fleettest

import (
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
)

// NewControlPlane returns the control plane cp-n at 10.0.0.(10+n), connected to the local host.
func NewControlPlane(n int) *fleet.Machine {
	return &fleet.Machine{Node: NewNode(fmt.Sprintf("cp-%d", n), config.ControlPlane, fmt.Sprintf("10.0.0.%d", 10+n)),
		Host: Unprivileged{host.NewLocal()}}
}

// Members returns the started etcd members of the control planes with these numbers: see [NewControlPlane].
func Members(planes ...int) (out []etcd.Member) {
	for _, n := range planes {
		m := NewControlPlane(n).Node
		out = append(out, etcd.Member{ID: uint64(n), Name: m.Name, Peer: components.PeerURL(m),
			Client: "https://" + m.Address.String() + ":2379"})
	}
	return out
}

// PeerURLs returns the set of the peer URLs of [Members].
func PeerURLs(planes ...int) map[string]bool {
	out := map[string]bool{}
	for _, m := range Members(planes...) {
		out[m.Peer] = true
	}
	return out
}
