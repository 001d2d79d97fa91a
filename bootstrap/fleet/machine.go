package fleet

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// Machine is one node of the cluster, the connection to it, and what the command has seen there.
// [Fleet.NewMachine] makes it.
type Machine struct {
	fleet *Fleet
	Node  config.Node

	Host       host.Host    // nil while there is no connection
	Agent      *agent.Agent // sends requests over Host; nil until the machine is connected
	ConnectErr error        // why the connection failed; nil if it succeeded or was not tried
	Kube       *kube.Client // the client that [Machine.API] has cached; nil makes it connect again
	keyring    pki.Secret   // the content of pki.KeyringPath when the owner was read
	accessList []byte       // the content of access.ListPath when the owner was read
	kubeMu     sync.Mutex   // guards Kube

	Facts     node.Facts
	Skew      time.Duration   // how far the machine's clock is ahead of this process's; negative if it is behind
	DataCheck *node.EtcdCheck // the result of checking its etcd data; nil if that was not checked

	State        node.State    // the desired state, as last passed to [Machine.Diff]
	Changes      []node.Change // how the machine differs from State
	inSyncDigest string        // from the last [Machine.Observe]; the next Diff clears it

	FromKubeadm     bool   // kubeadm made the node, and Slipway has not taken it over yet
	HoldsLock       bool   // the machine stores this command's [Operation], and refuses other operators
	FormerClusterID string // ID of the cluster that the node has left, until the machine is cleaned
	TornDown        bool   // this command has stopped the machine's pods already
	Cleaned         bool   // the machine needs no more cleaning: it was cleaned, or given up

	presence *Presence // the result of [Machine.Probe]
	skipped  atomic.Bool
}

// NewMachine returns an unconnected machine for n. It does not add the machine to f.Machines, but [Fleet.Disconnect]
// closes its connection.
func (f *Fleet) NewMachine(n config.Node) *Machine {
	if f.peers == nil {
		f.peers = agent.NewPeers()
	}
	f.peers.AddAddress(n.Address)
	m := &Machine{fleet: f, Node: n}
	f.made = append(f.made, m)
	return m
}
