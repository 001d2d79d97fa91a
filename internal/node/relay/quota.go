package relay

import "net/netip"

const (
	// connectionsPerPeer is the quota of each machine of the cluster. A receiver needs two at most.
	connectionsPerPeer = 8
	// otherConnections is the quota that all other addresses share. A machine with several addresses may connect from
	// one of them.
	otherConnections = 64
)

// quotas limits open connections by their source address. It is safe for concurrent use.
type quotas struct {
	peers  map[netip.Addr]chan struct{}
	others chan struct{}
}

func newQuotas(peers []netip.Addr) quotas {
	q := quotas{peers: map[netip.Addr]chan struct{}{}, others: make(chan struct{}, otherConnections)}
	for _, address := range peers {
		q.peers[address] = make(chan struct{}, connectionsPerPeer)
	}
	return q
}

// acquire counts a connection from source, unless its quota is used up. The caller must call release when the
// connection ends.
func (q quotas) acquire(source netip.Addr) (release func(), ok bool) {
	open, isPeer := q.peers[source.Unmap()]
	if !isPeer {
		open = q.others
	}
	select {
	case open <- struct{}{}:
		return func() { <-open }, true
	default:
		return nil, false
	}
}
