package fleet

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// Machine is one node of the cluster with the connection to it, and what was seen there. Fleet.NewMachine makes it.
type Machine struct {
	fleet *Fleet
	Node  config.Node
	Host  host.Host // nil while there is no connection
	Agent *agent.Agent

	Facts     node.Facts
	Skew      time.Duration   // of its clock
	DataCheck *node.EtcdCheck // of its etcd data, if that was looked into
	Unreached error           // why it does not answer, if that does not end the command

	State   node.State    // what it should be
	Changes []node.Change // how it differs from that

	Standing
	access
}

// Standing is how a machine stands to the cluster, and to the command.
type Standing struct {
	FromKubeadm     bool   // a node of the cluster that is taken over, and not Slipway's yet
	HoldsLock       bool   // it keeps a note of the command's operation
	FormerClusterID string // ID of the cluster that its node has left, while the machine is still to be cleaned
	TornDown        bool   // taken apart already, so that it need not be cleaned
	Cleaned         bool   // or given up

	skipped atomic.Bool
	settled string // as in node.Observation, until the first comparison
}

// access is a client of the machine's own API server, made when it is first needed and kept, since each holds connections.
type access struct {
	clients sync.Mutex
	Kube    *kube.Client
}

// NewMachine is a machine of the cluster, or one that was. Nothing is connected to.
func (f *Fleet) NewMachine(n config.Node) *Machine {
	if f.peers == nil {
		f.peers = agent.NewPeers()
	}
	f.peers.AddAddress(n.Address)
	m := &Machine{fleet: f, Node: n}
	f.made = append(f.made, m)
	return m
}

// Each calls do for all machines in parallel and joins what fails, in the order of names. One
// machine's failure does not stop the others: what they finish need not be done again.
func Each(machines []*Machine, do func(*Machine) error) error {
	failures := make([]error, len(machines))
	var g errgroup.Group
	for i, m := range machines {
		g.Go(func() error {
			defer exit.OnPanic()
			if err := do(m); err != nil {
				failures[i] = NodeError(m.Node.Name, err)
			}
			return nil
		})
	}
	_ = g.Wait() // the functions return nil; failures are kept by machine
	failures = slices.DeleteFunc(failures, func(err error) bool { return err == nil })
	slices.SortStableFunc(failures, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return errors.Join(failures...)
}
