// Package fleet is the machines that a cluster's file declares, and the ways to them: SSH, the API servers and etcd's members.
// It knows what a machine is and what it should be. It changes nothing but what one machine is told to do.
package fleet

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// Fleet is the machines of one cluster while one command works on them. One goroutine uses it, but for what says otherwise. Close it.
type Fleet struct {
	Cluster *config.Cluster
	Sink    event.Sink
	Here    string        // name of the node that is this very machine; "" if all are reached over SSH
	Timeout time.Duration // for each thing that is waited for; 0: five minutes

	// TrustedBundles starts as Cluster.TrustedBundles, and stays when a stored declaration replaces Cluster.
	TrustedBundles []string

	Binary agent.Binary
	Bundle *bundle.Bundle
	Dir    *statedir.Dir
	Certs  *pki.Set

	Machines []*Machine // those that are declared
	Former   []*Machine // control planes that were applied and are no longer declared

	Work
	connections
}

// Work is what the command has found out and done so far, as far as others have to know it.
type Work struct {
	BreakLock  bool       // it ends what another operator has left unfinished
	Copy       bool       // it restores the cluster, and the original may still run
	Replaces   bool       // the operator says that the cluster has taken its original's place for good
	TakingOver bool       // it takes over a cluster that kubeadm made, or goes on with that
	Operation  *Operation // nil while it has no lock on the cluster
	Snapshot   string     // of etcd, taken before anything was changed; "" for none

	Entries map[string]components.EtcdEntry // how etcd members entered that were not there from the start, by node
	Staying []config.Node                   // control planes that left the file and still run: the others' balancers know them until they are clean

	SkipsWorkers bool // it goes on without workers that fall silent

	skipped skipped
	times   timings
}

// connections are those that Close ends.
type connections struct {
	Connector Connector // nil for SSH and TLS; set it before the first connection

	KubeletAPI *kube.Client // a worker's only way to the cluster, with the rights of its own kubelet

	WorkerPatience time.Duration // of the workers' agents that are made from now on

	ssh    host.Shared
	peers  *agent.Peers
	pinned func() (*kube.Client, error) // what AnyAPI answers; nil if it searches
	made   []*Machine                   // every machine that was ever spoken of
	open   []func() error               // what else has to be closed
}

// OnClose lets Close end something, too.
func (c *connections) OnClose(end func() error) { c.open = append(c.open, end) }

// Open takes the cluster's state directory for this run alone, and opens its bundle.
func Open(c *config.Cluster, sink event.Sink) (_ *Fleet, err error) {
	r := &Fleet{Cluster: c, TrustedBundles: c.TrustedBundles, Sink: sink}
	defer func() {
		if err != nil {
			r.Close()
		}
	}()
	if r.Binary, err = agent.Self(); err != nil {
		return nil, err
	}
	if r.Dir, err = statedir.Open(c.StateDir); err != nil {
		return nil, err
	}
	return r, nil
}

// OpenHere is Open for a cluster of which the named node is this very machine.
func OpenHere(node string) func(*config.Cluster, event.Sink) (*Fleet, error) {
	return func(c *config.Cluster, sink event.Sink) (*Fleet, error) {
		r, err := Open(c, sink)
		if err == nil {
			r.Here = node
		}
		return r, err
	}
}

// View opens the cluster for looking only, also while another run is at work.
func View(c *config.Cluster, sink event.Sink) (*Fleet, error) {
	binary, err := agent.Self()
	if err != nil {
		return nil, err
	}
	dir, err := statedir.View(c.StateDir)
	if err != nil {
		return nil, err
	}
	return &Fleet{Cluster: c, TrustedBundles: c.TrustedBundles, Sink: sink, Binary: binary, Dir: dir}, nil
}

// StoredCerts is the PKI as the state directory has it; the error is statedir.ErrEmpty where there is none.
func (f *Fleet) StoredCerts() (*pki.Set, error) {
	if f.Dir == nil {
		return nil, fmt.Errorf("%s: %w", f.Cluster.StateDir, statedir.ErrEmpty)
	}
	return f.Dir.Load()
}

// OpenBundle finds and opens the bundle, and refuses one that is not trusted. Verbs that install nothing do without.
func (f *Fleet) OpenBundle() (err error) {
	path := f.Cluster.Bundle
	if path == "" {
		path, err = bundle.Find(filepath.Dir(f.Cluster.File), f.Binary.Path, f.Cluster.Kubernetes)
		if err != nil {
			return err
		}
	}
	if f.Bundle, err = bundle.OpenTrusted(path, f.TrustedBundles, f.Sink); err != nil {
		return err
	}
	if v := f.Bundle.Manifest().Kubernetes; v != f.Cluster.Kubernetes {
		return fmt.Errorf("bundle %s is for Kubernetes %s, and the cluster of %s: name another bundle or build one", path, v, f.Cluster.Kubernetes)
	}
	return nil
}

// Beside is another run on the same cluster, under this one's lock, which tells sink what it does. It must be disconnected before this one
// is closed.
func (f *Fleet) Beside(sink event.Sink) *Fleet {
	return &Fleet{
		Cluster: f.Cluster, TrustedBundles: f.TrustedBundles, Sink: sink, Here: f.Here, Timeout: f.Timeout, Binary: f.Binary, Dir: f.Dir,
		connections: connections{Connector: f.Connector},
	}
}

// Close ends connections and gives the state directory free.
func (f *Fleet) Close() {
	f.Disconnect()
	if f.Dir != nil {
		_ = f.Dir.Close() // the lock goes with the process at the latest
	}
}

// Disconnect ends connections.
func (f *Fleet) Disconnect() {
	for _, end := range f.open {
		_ = end() // every request has had its answer, and the files were only read
	}
	for _, m := range f.made {
		if m.Host != nil {
			_ = m.Host.Close() // nothing was written that could be lost
			m.Host = nil
		}
	}
	f.ssh.Close()
	if f.Bundle != nil {
		_ = f.Bundle.Close() // read only
	}
}
