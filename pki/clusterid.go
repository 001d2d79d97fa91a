package pki

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
)

var clusterIDPattern = regexp.MustCompile(`^[0-9a-f]{32}(-[0-9a-z]{8})?$`)

func newClusterID() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

// ClusterID returns the ID of the cluster that the keys belong to, or "" for a nil Set.
//
// [Create] chooses a random ID. Keys do not contain it, so after [Rebuild], [FromFiles] and [FromCACertificate] it is ""
// until [Set.SetClusterID] is called.
func (s *Set) ClusterID() string {
	if s == nil {
		return ""
	}
	return s.id
}

// SetClusterID sets the cluster ID to one that was read from a state directory, a machine, an archive or the API. It
// returns an error if id is malformed.
func (s *Set) SetClusterID(id string) error {
	if !clusterIDPattern.MatchString(id) {
		return fmt.Errorf("%.60q is not a cluster ID: expected 32 hexadecimal digits", id)
	}
	s.id = id
	return nil
}

// SetOrDeriveClusterID is [Set.SetClusterID] for the ID in a machine's inventory. id is "" for a machine without one,
// such as a node that kubeadm made. The ID is then a hash of the CA certificate, so that every operator who begins a
// takeover gets the same.
func (s *Set) SetOrDeriveClusterID(id string) error {
	if id != "" {
		return s.SetClusterID(id)
	}
	cert, err := s.authorities[KubernetesCA].certificate()
	if err != nil {
		return err
	}
	sum := sha256.Sum256(cert.Raw)
	s.id = hex.EncodeToString(sum[:16])
	return nil
}
