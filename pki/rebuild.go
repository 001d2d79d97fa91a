package pki

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	apiserver "k8s.io/apiserver/pkg/apis/apiserver/v1"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki/access"
)

// RebuildPaths returns the paths of the files that [Rebuild] reads from a node with the given role. Some may not exist
// on the node.
func RebuildPaths(role config.Role) []string {
	var out []string
	if role == config.ControlPlane {
		out = append(IrreplaceablePaths(), KeyringPath, access.ListPath)
	}
	for _, l := range Leaves() {
		switch {
		case !l.HeldBy(role), l.RotatedOn(role):
		case l.Path != "":
			out = append(out, l.Path+".crt", l.Path+".key")
		case l.Kubeconfig != "":
			out = append(out, l.Kubeconfig)
		}
	}
	return out
}

// IrreplaceablePaths returns the paths of the files on a control plane that cannot be issued again: the CAs, the service
// account key and the encryption configuration.
func IrreplaceablePaths() []string {
	var out []string
	for _, a := range Authorities() {
		out = append(out, a.Path+".crt", a.Path+".key")
	}
	return append(out, ServiceAccountPath+".pub", ServiceAccountPath+".key", EncryptionPath)
}

// ArchivedPaths returns the paths of the files that an archive keeps encrypted: [IrreplaceablePaths], and [FlagFilesPath],
// [KeyringPath] and [access.ListPath], which may not exist.
func ArchivedPaths() []string {
	return append(IrreplaceablePaths(), FlagFilesPath, KeyringPath, access.ListPath)
}

// Rebuild recovers a Set from files that were read from nodes, keyed by node name and path. It returns an error unless
// the CAs, the service account key and the encryption key are each on at least one node, and equal on all nodes that
// have them. If a node has a keyring, the newest keyring counts instead. It keeps the leaves that are valid key pairs signed by those CAs. [Set.Ensure] issues the others.
func Rebuild(nodes map[string]map[string][]byte) (*Set, error) {
	return rebuild(nodes, agreedEncryptionKey)
}

// FromKubeadm recovers a Set from the files of a kubeadm cluster, as [Rebuild] does, and generates a new encryption key for
// Secrets.
func FromKubeadm(nodes map[string]map[string][]byte) (*Set, error) {
	return rebuild(nodes, func(map[string]map[string][]byte) (Secret, error) { return newEncryptionKey() })
}

func rebuild(nodes map[string]map[string][]byte, key func(map[string]map[string][]byte) (Secret, error)) (*Set, error) {
	s, err := newestKeyring(nodes)
	if s == nil && err == nil {
		s, err = agreedKeys(nodes, key)
	}
	if err != nil {
		return nil, fmt.Errorf("rebuild from %s: %w", strings.Join(slices.Sorted(maps.Keys(nodes)), ", "), err)
	}
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		s.adopt(node, nodes[node])
		s.MergeAccess(accessListIn(nodes[node]), time.Time{})
	}
	return s, nil
}

// agreedKeys returns a Set of the keys in kubeadm's files, which must be the same on all nodes.
func agreedKeys(nodes map[string]map[string][]byte, key func(map[string]map[string][]byte) (Secret, error)) (*Set, error) {
	s := newSet()
	var errs []error
	for _, a := range Authorities() {
		kp, err := agreed(nodes, a.Path+".crt", a.Path+".key")
		if err != nil {
			errs = append(errs, fmt.Errorf("the %s authority: %w", a.Name, err))
		}
		s.authorities[a.Name] = kp
	}
	var err error
	if s.ServiceAccount, err = agreed(nodes, ServiceAccountPath+".pub", ServiceAccountPath+".key"); err != nil {
		errs = append(errs, fmt.Errorf("the service-account pair: %w", err))
	}
	if s.EncryptionKey, err = key(nodes); err != nil {
		errs = append(errs, fmt.Errorf("the encryption key: %w", err))
	}
	if len(errs) == 0 {
		errs = append(errs, s.check())
	}
	return s, errors.Join(errs...)
}

// agreed returns the pair that every node having both files has.
func agreed(nodes map[string]map[string][]byte, cert, key string) (KeyPair, error) {
	var out KeyPair
	var first string
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		kp := KeyPair{Cert: nodes[node][cert], Key: nodes[node][key]}
		switch {
		case len(kp.Cert) == 0 || len(kp.Key) == 0:
		case first == "":
			first, out = node, kp
		case !bytes.Equal(kp.Cert, out.Cert) || !bytes.Equal(kp.Key, out.Key):
			return KeyPair{}, fmt.Errorf("%s and %s hold different %s or %s: rebuild from the nodes of one cluster only", first, node, cert, key)
		}
	}
	if first == "" {
		return KeyPair{}, fmt.Errorf("no node holds both %s and %s: fetch them from a control-plane node", cert, key)
	}
	return out, nil
}

func agreedEncryptionKey(nodes map[string]map[string][]byte) (Secret, error) {
	var out Secret
	var first string
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		text := nodes[node][EncryptionPath]
		if len(text) == 0 {
			continue
		}
		key, err := secretboxKey(text)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%s on %s: %w", EncryptionPath, node, err)
		case first == "":
			first, out = node, key
		case !bytes.Equal(key, out):
			return nil, fmt.Errorf("%s and %s hold different %s", first, node, EncryptionPath)
		}
	}
	if first == "" {
		return nil, fmt.Errorf("no node holds %s: fetch it from a control-plane node", EncryptionPath)
	}
	return out, nil
}

// secretboxKey finds the one key of an EncryptionConfiguration. With more than one, taking the first and dropping
// the rest would lose whatever the others seal. Errors never quote the file.
func secretboxKey(text []byte) (Secret, error) {
	var config apiserver.EncryptionConfiguration
	if err := yaml.Unmarshal(text, &config); err != nil {
		return nil, errors.New("not a readable EncryptionConfiguration")
	}
	secrets := map[string]bool{} // several resources may name the same key
	for _, r := range config.Resources {
		for _, p := range r.Providers {
			if p.AESGCM != nil || p.AESCBC != nil || p.KMS != nil {
				return nil, errors.New("it uses another provider than secretbox, which Slipway did not set up")
			}
			if p.Secretbox != nil {
				for _, k := range p.Secretbox.Keys {
					secrets[k.Secret] = true
				}
			}
		}
	}
	if len(secrets) != 1 {
		return nil, fmt.Errorf("it has %d secretbox keys, one was expected", len(secrets))
	}
	for secret := range secrets {
		return decodeKey([]byte(secret))
	}
	return nil, nil
}

// adopt stores those of the node's leaves that parse and that the Set's CAs have signed.
func (s *Set) adopt(node string, files map[string][]byte) {
	for _, l := range Leaves() {
		kp, cert := s.parseLeaf(l, files)
		if cert == nil {
			continue
		}
		if !l.Shared {
			s.put(node, l.Name, kp)
		} else if _, have := s.leaves[""][l.Name]; !have {
			s.put("", l.Name, kp)
		}
	}
}

// parseLeaf returns the key pair of l in files. The certificate is nil unless the pair parses and the Set's CA has signed
// it.
func (s *Set) parseLeaf(l Leaf, files map[string][]byte) (KeyPair, *x509.Certificate) {
	kp := KeyPair{Cert: files[l.Path+".crt"], Key: files[l.Path+".key"]}
	if l.Path == "" {
		var err error
		if kp, err = embeddedPair(files[l.Kubeconfig]); err != nil {
			return kp, nil
		}
	}
	cert, err := kp.parse()
	if err != nil {
		return kp, nil
	}
	ca, err := s.authorities[l.CA].parse()
	if err != nil || cert.CheckSignatureFrom(ca) != nil {
		return kp, nil
	}
	return kp, cert
}
