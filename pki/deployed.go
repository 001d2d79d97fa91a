package pki

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"time"

	"github.com/slipway/slipway/internal/config"
)

// certificatePath returns the file on a machine that holds the leaf's certificate, or "" if no machine has it.
func (l Leaf) certificatePath() string {
	if l.Path != "" {
		return l.Path + ".crt"
	}
	return l.Kubeconfig
}

// CertificatePaths returns the files that hold the leaf certificates of a node with that role.
func CertificatePaths(role config.Role) (paths []string) {
	for _, l := range Table() {
		if l.On(role) {
			paths = append(paths, l.certificatePath())
		}
	}
	return paths
}

// Differs reports whether the node's machine has a certificate that the Set does not have for it.
// deployed holds DER certificates by the paths of [CertificatePaths].
func (s *Set) Differs(n config.Node, deployed map[string][]byte) bool {
	return slices.ContainsFunc(Table(), func(l Leaf) bool {
		der := deployed[l.certificatePath()]
		if der == nil || !l.On(n.Role) {
			return false
		}
		block, _ := pem.Decode(s.leaves[l.holder(n)][l.Name].Cert)
		return block == nil || !bytes.Equal(block.Bytes, der)
	})
}

// holder returns the key of Set.leaves under which the leaf of n is kept.
func (l Leaf) holder(n config.Node) string {
	if l.Shared {
		return ""
	}
	return n.Name
}

// Keep takes those leaves from a node's machine that [Set.Ensure] would not replace: the cluster's CA has signed them,
// they have exactly the subject and names that cluster asks for, and they are not due. It takes other leaves of the
// cluster's CA only where the Set has none, so that Ensure can say why it replaces them.
// files are those of [RecoverPaths], by path.
func (s *Set) Keep(cluster *config.Cluster, n config.Node, files map[string][]byte, now time.Time) {
	for _, l := range Table() {
		kp, cert := s.sound(l, files)
		ca, err := s.authorities[l.CA].certificate()
		if cert == nil || err != nil || !l.On(n.Role) {
			continue
		}
		_, known := s.leaves[l.holder(n)][l.Name]
		if !known || (place{l, n}).fault(kp, cluster, ca, now) == "" {
			s.put(l.holder(n), l.Name, kp)
		}
	}
}

// DeployedExpiries returns when the certificates on a node's machine end, in the order of [Table].
// deployed is as for [Set.Differs]. Certificates that cannot be parsed are left out.
func DeployedExpiries(n config.Node, deployed map[string][]byte) (out []Expiry) {
	for _, l := range Table() {
		if cert, err := x509.ParseCertificate(deployed[l.certificatePath()]); err == nil && l.On(n.Role) {
			out = append(out, Expiry{Node: n.Name, Name: l.Name, NotAfter: cert.NotAfter, Renewed: renewed(cert)})
		}
	}
	return out
}

// DeployedAPIServerNames returns the names and addresses in the API server's certificate on a machine. It returns nothing unless the
// cluster's CA has signed that certificate for an API server. deployed is as for [Set.Differs].
func (s *Set) DeployedAPIServerNames(deployed map[string][]byte) []string {
	table := Table()
	l := table[slices.IndexFunc(table, func(l Leaf) bool { return l.Name == APIServer })]
	cert, err := x509.ParseCertificate(deployed[l.certificatePath()])
	if err != nil || cert.Subject.CommonName != l.CN {
		return nil
	}
	if ca, err := s.authorities[l.CA].certificate(); err != nil || cert.CheckSignatureFrom(ca) != nil {
		return nil
	}
	names := cert.DNSNames
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}
