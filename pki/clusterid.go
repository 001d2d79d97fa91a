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
// [Create] chooses a random ID. Keys do not contain it, so the callers of [Rebuild], [FromFiles] and [FromCACertificate]
// must call [Set.SetClusterID] if they need it.
func (s *Set) ClusterID() string {
	switch {
	case s == nil:
		return ""
	case s.id == "":
		return s.legacyID()
	}
	return s.id
}

// SetClusterID sets the cluster ID to one that was read from a state directory, a machine, an archive or the API. It
// returns an error if id is malformed. An empty id selects the ID that early releases derived from the CA certificate.
func (s *Set) SetClusterID(id string) error {
	if id != "" && !clusterIDPattern.MatchString(id) {
		return fmt.Errorf("%.60q is not a cluster ID: expected 32 hexadecimal digits", id)
	}
	s.id = id
	return nil
}

func (s *Set) legacyID() string {
	cert, err := s.authorities[KubernetesCA].certificate()
	if err != nil {
		return "" // every constructor checks the certificate
	}
	sum := sha256.Sum256(cert.Raw)
	return hex.EncodeToString(sum[:16])
}
