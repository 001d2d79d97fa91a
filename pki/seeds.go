package pki

import (
	"slices"
	"time"

	"github.com/slipway/slipway/internal/config"
)

// IssueSeeds issues new certificates for the kubelet of the worker n. It returns each followed by its key, in PEM, by
// leaf name. The Set does not store them.
func (s *Set) IssueSeeds(cluster *config.Cluster, n config.Node, now time.Time) (map[string][]byte, error) {
	signers, err := s.signers(now)
	if err != nil {
		return nil, err
	}
	seeds := map[string][]byte{}
	for _, l := range Leaves() {
		if l.RotatedOn(n.Role) {
			kp, err := place{l, n}.issue(cluster, signers[l.CA], now)
			if err != nil {
				return nil, err
			}
			seeds[l.Name] = slices.Concat(kp.Cert, kp.Key)
		}
	}
	return seeds, nil
}
