// Package reach talks to the machines of a cluster: over SSH or on this computer, to their API servers and to their etcd
// members. What it observes becomes a [view.Machine]. It does not decide what to change, or in which order.
package reach

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// Options configure a [Reach]. The zero value locks the state directory and reaches all machines over SSH.
type Options struct {
	// LocalNode is the name of the node that this process runs on, for commands that work without SSH. The other
	// machines are then reached only through their API servers and etcd members.
	LocalNode string
	// Local is the computer that this process runs on.
	Local Local
	// Timeout limits each wait. 0 means [DefaultTimeout].
	Timeout time.Duration
	// ReadOnly opens the state directory without locking it, so that another command may run at the same time.
	ReadOnly bool
	// ReadOnlyIfInUse sets ReadOnly if another command has the state directory. It is for a command that cannot wait.
	ReadOnlyIfInUse bool
	// KeysInMemory keeps the cluster's keys out of the state directory.
	KeysInMemory bool
	// BreakLock lets the command take the place of another operator's unfinished operation.
	BreakLock bool
	// ReplacesOriginal says that this restored copy has taken the place of its original for good.
	ReplacesOriginal bool
	// AcceptsFailedRehearsal lets an upgrade begin although its rehearsal has found a fault.
	AcceptsFailedRehearsal bool
	Stance

	// Rehearser is nil if upgrades are not rehearsed.
	Rehearser Rehearser
	// Connector opens connections. nil means SSH and TLS.
	Connector Connector
	// Observer receives each event before the sink that [New] was given. It may be nil.
	Observer event.Sink
}

// Reach is the way to one cluster during one command: the connections, and the addresses, keys and programs that they
// need. It is not safe for concurrent use, unless a method says so. The caller must call [Reach.Close].
type Reach struct {
	Cluster *config.Cluster
	Sink    event.Sink
	Options
	Began time.Time // when the reach was made

	// TrustedBundles starts as Cluster.TrustedBundles, and stays when a stored declaration replaces Cluster.
	TrustedBundles []string

	Binaries agent.Binaries // the program that is sent to machines
	Bundles  *bundle.Set    // nil until OpenBundle
	Bundle   *bundle.Bundle // one of Bundles, for what they all share, such as versions and names of images
	held     heldBundles
	Dir      *statedir.Dir // nil if the command has no state directory
	Certs    *pki.Set      // nil until the keys are loaded

	Machines []*Machine // the declared machines that the command works on
	Former   []*Machine // control planes that were applied and are no longer declared

	// KubeletAPI has the rights of this machine's kubelet. It is a worker's only client; nil elsewhere.
	KubeletAPI *kube.Client

	observation *observation // nil unless the command only plans
	operation   *Operation
	skipped     skipped
	hostTrials  hostTrials
	ssh         host.Shared
	operator    operatorSSH
	peers       *agent.Peers
	api         *kube.Client // the last result of API
	apiMu       sync.Mutex   // guards api
	made        []*Machine   // all that NewMachine has returned
	closers     []func() error
	closing     sync.Mutex // guards closers
}

// New returns a reach without a state directory. It connects to nothing and does not open the bundle.
func New(c *config.Cluster, sink event.Sink, o Options) (*Reach, error) {
	binaries, err := agent.Self()
	if err != nil {
		return nil, err
	}
	operator := newOperatorSSH(sink)
	if o.Observer != nil {
		sink = event.Tee(o.Observer, sink)
	}
	return &Reach{Cluster: c, TrustedBundles: c.TrustedBundles, Sink: sink, Options: o, Binaries: binaries,
		Began: time.Now(), operator: operator}, nil
}

// Open is like [New], but also opens the cluster's state directory. Unless o.ReadOnly is set, it fails while
// another command has that directory. A worker has no state directory, and neither has a cluster that is not known yet.
func Open(c *config.Cluster, sink event.Sink, o Options) (*Reach, error) {
	via, err := New(c, sink, o)
	if err != nil {
		return nil, err
	}
	if c.StateDir == "" || via.IsLocalWorker() {
		return via, nil
	}
	if !o.ReadOnly {
		if via.Dir, err = statedir.Open(c.StateDir); err == nil {
			via.Dir.KeysInMemory = o.KeysInMemory
		}
		via.ReadOnly = o.ReadOnlyIfInUse && errors.Is(err, statedir.ErrInUse)
	}
	if via.ReadOnly {
		via.Dir, err = statedir.OpenReadOnly(c.StateDir)
	}
	if err != nil {
		return nil, err
	}
	return via, nil
}

// OnClose registers a function that [Reach.Disconnect] calls. Its error is ignored. It may be called concurrently.
func (via *Reach) OnClose(end func() error) {
	via.closing.Lock()
	defer via.closing.Unlock()
	via.closers = append(via.closers, end)
}

// ReadStoredCerts reads the cluster's keys and certificates from the state directory. The error is [statedir.ErrEmpty] if
// there are none.
func (via *Reach) ReadStoredCerts() (*pki.Set, error) {
	if via.Dir == nil {
		return nil, fmt.Errorf("%s: %w", via.Cluster.StateDir, statedir.ErrEmpty)
	}
	return via.Dir.Load()
}

// Fork returns a new reach for the same cluster that reports to sink. It shares via's options and state directory, and
// has no machines, keys or bundle. The caller must call [Reach.Disconnect] on it before closing via.
func (via *Reach) Fork(sink event.Sink) *Reach {
	return &Reach{Cluster: via.Cluster, TrustedBundles: via.TrustedBundles, Sink: sink, Options: via.Options,
		Began: time.Now(), Binaries: via.Binaries, Dir: via.Dir, operator: via.operator}
}

// Close calls [Reach.Disconnect] and unlocks the state directory.
func (via *Reach) Close() {
	via.Disconnect()
	if via.Dir != nil {
		_ = via.Dir.Close() // the lock ends with the process anyway
	}
}

// Disconnect calls the functions of [Reach.OnClose], and closes all connections and the bundle. The state directory
// stays open.
func (via *Reach) Disconnect() {
	for _, end := range via.closers {
		_ = end() // every request has had its answer, and the files were only read
	}
	for _, m := range via.made {
		if m.Host != nil {
			_ = m.Host.Close() // nothing was written that could be lost
			m.Host = nil
		}
	}
	via.ssh.Close()
	if via.Bundles != nil {
		via.Bundles.Close()
	}
	for _, set := range via.held.sets {
		set.Close()
	}
}

// ForkWithCerts is like [Reach.Fork], but the new reach shares the sink and the keys of via. Keys that were read from
// the control planes are not in the state directory, so a plain fork could not load them.
func (via *Reach) ForkWithCerts() *Reach {
	fork := via.Fork(via.Sink)
	fork.Certs = via.Certs
	return fork
}
