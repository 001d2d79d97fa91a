package pki

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/slipway/slipway/internal/config"
)

// Phase says how far a rotation has come. A phase may begin only when all machines that run have the former one.
type Phase string

// The phases of a rotation. In both, the old and the new keys are accepted.
const (
	NotRotating Phase = ""
	Trusting    Phase = "trust" // the old keys sign and encrypt
	Issuing     Phase = "issue" // the new keys sign and encrypt
)

// maxCross is for how many former CAs servers send a cross-signed certificate.
const maxCross = 3

// Rotation describes the unfinished rotation of a Set.
type Rotation struct {
	Phase Phase
	Keys  []Key     // in the order of [Keys]
	Since time.Time // when the phase began
}

// OnlyEncryption reports whether the encryption key is the only key that is being replaced.
func (r Rotation) OnlyEncryption() bool { return slices.Equal(r.Keys, []Key{KeyEncryption}) }

// Rotation returns the unfinished rotation. It is zero if there is none, and for a nil Set.
func (s *Set) Rotation() Rotation {
	if s == nil || s.history.Phase == NotRotating {
		return Rotation{}
	}
	return Rotation{Phase: s.history.Phase, Since: s.history.Since, Keys: slices.DeleteFunc(Keys(), func(key Key) bool {
		_, rotates := s.history.Standby[key]
		return !rotates
	})}
}

// BeginRotation creates a successor for each of keys, and enters the phase [Trusting]. A new Kubernetes CA ends
// all grants of s.Access. On error the Set is unchanged.
func (s *Set) BeginRotation(keys []Key, settings config.PKI, now time.Time) error {
	if s.history.Phase != NotRotating || len(keys) == 0 {
		return errors.New("a rotation needs a key, and the former rotation must have finished")
	}
	// Clients that have only the old CA would refuse the cross-signed one. Slipway's load balancers are among them.
	if ca, err := s.authorities[KubernetesCA].certificate(); err == nil && ca.MaxPathLenZero && slices.Contains(keys, KeyKubernetesCA) {
		first := "run slipway certs extend with a ca_lifetime that ends later than the CA"
		if !isSelfSigned(ca) {
			first = "have its issuer sign it again with a path length of 1 and a later end, run slipway certs extend --signed FILE"
		}
		return errors.New("the kubernetes CA has a path length of 0, so it cannot sign its successor: " + first +
			", restart your pods, replace all kubeconfigs, and then rotate")
	}
	standby := map[Key]version{}
	for _, key := range keys {
		v, err := newVersion(key, s.active(key).Number+1, settings, now)
		if err != nil {
			return err
		}
		standby[key] = v
	}
	s.changeKeys(func() {
		s.enter(Trusting, now)
		s.history.Standby = standby
	})
	return nil
}

func newVersion(key Key, number int, settings config.PKI, now time.Time) (v version, err error) {
	var kp KeyPair
	switch at := slices.IndexFunc(Authorities(), func(a Authority) bool { return a.Key() == key }); {
	case at >= 0:
		a := Authorities()[at]
		a.CN += "-" + strconv.Itoa(number) // some TLS libraries cannot tell two CAs of one name apart
		kp, err = newAuthority(a, settings.Algorithm, settings.CALifetime, now)
	case key == KeyServiceAccount:
		kp, err = newServiceAccountPair(settings.Algorithm)
	case key == KeyEncryption:
		kp.Key, err = newEncryptionKey()
	default:
		err = fmt.Errorf("the cluster has no key %q", key)
	}
	return version{Number: number, Public: kp.Cert, Secret: kp.Key}, err
}

// SwitchKeys goes from the phase [Trusting] to [Issuing]. The caller must then call [Set.Ensure]. On error the Set is
// unchanged.
func (s *Set) SwitchKeys(now time.Time) error {
	if s.history.Phase != Trusting {
		return errors.New("the new keys are not trusted yet")
	}
	if next, rotates := s.history.Standby[KeyKubernetesCA]; rotates {
		cross, err := crossSign(KeyPair{Cert: next.Public, Key: next.Secret}, s.authorities[KubernetesCA])
		if err != nil {
			return err
		}
		s.history.Cross = append([][]byte{cross}, s.history.Cross[:min(len(s.history.Cross), maxCross-1)]...)
	}
	s.enter(Issuing, now)
	standby := map[Key]version{}
	for key, next := range s.history.Standby {
		standby[key] = s.active(key)
		s.activate(key, next)
	}
	s.history.Standby = standby
	return nil
}

// FinishRotation ends the phase [Issuing], and retires the old keys.
func (s *Set) FinishRotation(now time.Time) error { return s.retire(s.Rotation().Keys, now) }

// FinishExceptEncryption retires the old keys but the encryption key. The rotation of that one stays in the phase
// [Issuing], so that Secrets which it has encrypted can still be read.
func (s *Set) FinishExceptEncryption(now time.Time) error {
	return s.retire(slices.DeleteFunc(s.Rotation().Keys, func(key Key) bool { return key == KeyEncryption }), now)
}

// retire retires the old versions of keys. The rotation ends when it has no other keys.
func (s *Set) retire(keys []Key, now time.Time) error {
	if s.history.Phase != Issuing {
		return errors.New("the new keys are not in use yet")
	}
	next, rest := NotRotating, map[Key]version(nil)
	if len(keys) < len(s.history.Standby) {
		next, rest = Issuing, maps.Clone(s.history.Standby)
	}
	s.enter(next, now)
	for _, key := range keys {
		old := s.history.Standby[key]
		if key != KeyEncryption {
			old.Secret = nil
		}
		s.history.Retired = append(slices.Clip(s.history.Retired), retiredVersion{old, key, now.UTC().Truncate(time.Second)})
		delete(rest, key)
	}
	s.history.Standby = rest
	return nil
}

// enter records a change of the keys. The caller changes them afterwards.
func (s *Set) enter(phase Phase, now time.Time) {
	s.history.Ancestors = append(slices.Clip(s.history.Ancestors), s.proof())
	s.history.Phase, s.history.Since = phase, now.UTC().Truncate(time.Second)
}

// checkRotation returns an error if the phase and the standby keys do not fit together, or if such a key is invalid.
func (s *Set) checkRotation() error {
	h := s.history
	if !slices.Contains([]Phase{NotRotating, Trusting, Issuing}, h.Phase) || (h.Phase == NotRotating) != (len(h.Standby) == 0) {
		return errors.New("the phase of the rotation is invalid")
	}
	other := s.Clone()
	for key, v := range h.Standby {
		if !slices.Contains(Keys(), key) {
			return errors.New("it has an unknown key")
		}
		other.activate(key, v)
	}
	return other.check()
}

// crossSign returns the certificate of the CA next, signed by old, in PEM.
func crossSign(next, old KeyPair) ([]byte, error) {
	template, err := next.parse()
	if err != nil {
		return nil, err
	}
	parent, key, err := old.signer()
	if err != nil {
		return nil, err
	}
	return signCA(template, parent, key)
}

// signCA signs a copy of the CA certificate cert with a new serial number. parent may be cert itself.
func signCA(cert, parent *x509.Certificate, key crypto.Signer) ([]byte, error) {
	template := *cert
	template.SerialNumber, template.SignatureAlgorithm, template.AuthorityKeyId = nil, x509.UnknownSignatureAlgorithm, nil
	der, err := x509.CreateCertificate(rand.Reader, &template, parent, cert.PublicKey, key)
	if err != nil {
		return nil, fmt.Errorf("sign the CA %q: %w", cert.Subject.CommonName, err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}
