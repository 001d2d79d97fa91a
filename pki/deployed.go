package pki

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"net/netip"
	"slices"
	"time"

	"github.com/slipway/slipway/internal/config"
)

// CertificatePath returns the file that holds the leaf's certificate on a node with role r, or "" if no machine has it.
func (l Leaf) CertificatePath(r config.Role) string {
	if l.RotatedOn(r) {
		return l.Current
	}
	if l.Path != "" {
		return l.Path + ".crt"
	}
	return l.Kubeconfig
}

// CertificatePaths returns the paths of the certificate files and kubeconfigs that hold leaf certificates on a node
// with the given role.
func CertificatePaths(role config.Role) (paths []string) {
	for _, l := range Leaves() {
		if l.HeldBy(role) {
			paths = append(paths, l.CertificatePath(role))
		}
	}
	return paths
}

// DiffersFromDeployed reports whether the machine of n holds a leaf certificate that differs from the one in the Set, or that the
// Set lacks. deployed holds the machine's DER certificates, keyed by the paths of [CertificatePaths]. A certificate
// that the machine lacks, or that its kubelet rotates, is no difference.
func (s *Set) DiffersFromDeployed(n config.Node, deployed map[string][]byte) bool {
	return slices.ContainsFunc(Leaves(), func(l Leaf) bool {
		der := deployed[l.CertificatePath(n.Role)]
		if der == nil || !l.HeldBy(n.Role) || l.RotatedOn(n.Role) {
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

// AdoptLeaves copies leaf certificates and keys from the files of node n into the Set, so that they are not issued again. It
// ignores a leaf that the cluster's CA has not signed. A leaf that [Set.Ensure] would accept replaces the Set's own.
// Any other is copied if the Set has none, or if Ensure must know of it to choose between the old key and a new one.
// files is keyed by the
// paths of [RebuildPaths].
func (s *Set) AdoptLeaves(cluster *config.Cluster, n config.Node, files map[string][]byte, now time.Time) {
	for _, l := range Leaves() {
		l = s.named(l)
		kp, cert := s.parseLeaf(l, files)
		ca, err := s.authorities[l.CA].certificate()
		if cert == nil || err != nil || !l.HeldBy(n.Role) || l.RotatedOn(n.Role) {
			continue
		}
		own, known := s.leaves[l.holder(n)][l.Name]
		p, sameKey := place{l, n}, bytes.Equal(own.Key, kp.Key)
		if !known || p.reissueReason(kp, cluster, ca, now) == "" || !sameKey && p.keepsKey(kp, cluster, ca, now) ||
			sameKey && !l.Shared && !isValidAt(cert, now) {
			s.put(l.holder(n), l.Name, kp)
		}
	}
}

// DeployedExpiries returns the expiry time of each leaf certificate on the machine of n, in the order of [Leaves].
// deployed holds DER certificates, keyed by the paths of [CertificatePaths]. Certificates that do not parse are left
// out.
func DeployedExpiries(n config.Node, deployed map[string][]byte) (out []Expiry) {
	for _, l := range Leaves() {
		if cert, err := x509.ParseCertificate(deployed[l.CertificatePath(n.Role)]); err == nil && l.HeldBy(n.Role) {
			out = append(out, Expiry{Node: n.Name, Name: l.Name, NotAfter: cert.NotAfter})
		}
	}
	return out
}

// DeployedAPIServerNames returns the subject alternative names in the API server certificate of a machine. deployed
// holds DER certificates, keyed by the paths of [CertificatePaths]. It returns nil unless the cluster's CA has signed
// that certificate for an API server.
func (s *Set) DeployedAPIServerNames(deployed map[string][]byte) []string {
	table := Leaves()
	l := table[slices.IndexFunc(table, func(l Leaf) bool { return l.Name == APIServer })]
	cert, err := x509.ParseCertificate(deployed[l.CertificatePath(config.ControlPlane)])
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

// DeployedAddress returns the address in the serving certificate of the kubelet on n's machine, or the zero value unless
// it has exactly one. deployed holds DER certificates, keyed by the paths of [CertificatePaths].
func DeployedAddress(n config.Node, deployed map[string][]byte) netip.Addr {
	table := Leaves()
	l := table[slices.IndexFunc(table, func(l Leaf) bool { return l.Name == KubeletServing })]
	cert, err := x509.ParseCertificate(deployed[l.CertificatePath(n.Role)])
	if err != nil || len(cert.IPAddresses) != 1 {
		return netip.Addr{}
	}
	address, _ := netip.AddrFromSlice(cert.IPAddresses[0]) // the parser has checked its length
	return address.Unmap()
}
