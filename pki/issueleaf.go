package pki

import (
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/internal/config"
)

// IssueLeaf issues the named leaf certificate for the node n, with a new key, and does not store it. A drill uses it to
// find out whether servers accept a CA.
func (s *Set) IssueLeaf(cluster *config.Cluster, n config.Node, name string, now time.Time) (KeyPair, error) {
	at := slices.IndexFunc(Leaves(), func(l Leaf) bool { return l.Name == name })
	if at < 0 {
		return KeyPair{}, fmt.Errorf("there is no certificate %q", name)
	}
	signers, err := s.signers(now)
	if err != nil {
		return KeyPair{}, err
	}
	p := place{Leaf: Leaves()[at], node: n}
	return p.issue(cluster, signers[p.CA], now)
}
