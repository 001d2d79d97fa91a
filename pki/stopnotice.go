package pki

import (
	"bytes"
	"crypto/hmac"
	"fmt"

	"github.com/slipway/slipway/pki/access"
)

// StopNotice tells a control plane that its cluster has gone on without it. It stays true for ever, so anybody may
// repeat it.
type StopNotice struct {
	Cluster string `json:"cluster"` // ID
	// Revision is the first revision of etcd after a restore or a recovery. A member that serves an earlier one must stop.
	Revision int64  `json:"revision"`
	MAC      []byte `json:"mac"`
}

// StopNotice returns a notice for the machines that have today's key of the Kubernetes CA. They can still check it when
// the cluster has rotated that key without them.
func (s *Set) StopNotice(cluster string, revision int64) StopNotice {
	n := StopNotice{Cluster: cluster, Revision: revision}
	n.MAC = n.mac(s.authorities[KubernetesCA].Key)
	return n
}

// IsAuthentic reports whether a holder of one of keys has made n.
func (n StopNotice) IsAuthentic(keys access.Keys) bool {
	isMadeWith := func(key []byte) bool { return len(key) > 0 && hmac.Equal(n.MAC, n.mac(key)) }
	return isMadeWith(keys.Newest) || isMadeWith(keys.Outgoing)
}

func (n StopNotice) mac(caKey []byte) []byte {
	return mac(bytes.TrimSpace(caKey), "stop notice", fmt.Appendf(nil, "%d %s", n.Revision, n.Cluster))
}
