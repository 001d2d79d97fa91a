package fleet

import (
	"errors"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// NewLocal is like [New] for a command that knows its cluster's keys and works only on the machine that it runs on.
// It returns that machine too, as the node n. certs is nil if the machine is in no cluster.
func NewLocal(c *config.Cluster, certs *pki.Set, n config.Node, sink event.Sink, o Options) (*Fleet, *Machine, error) {
	f, err := New(c, sink, o)
	if err != nil {
		return nil, nil, err
	}
	f.Certs = certs
	return f, f.DeclareLocal(n), nil
}

// AdoptStateDir opens the state directory at path for a fleet that has none yet. If the directory holds keys of the
// fleet's cluster, they replace f.Certs. It returns false if the directory holds the keys of another cluster.
func (f *Fleet) AdoptStateDir(path string) (ok bool, err error) {
	if f.Dir == nil {
		if f.Dir, err = statedir.Open(path); err != nil {
			return false, err
		}
	}
	stored, err := f.ReadStoredCerts()
	if errors.Is(err, statedir.ErrEmpty) {
		return true, nil
	}
	if err != nil || stored.ClusterID() != f.Certs.ClusterID() {
		return false, err
	}
	stored.FlagFiles = f.Certs.FlagFiles // the state directory does not keep them
	stored.MergeAccess(f.Certs.AccessFile(), time.Now())
	f.Certs = stored
	return true, nil
}
