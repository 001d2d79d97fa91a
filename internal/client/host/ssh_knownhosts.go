package host

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/sshconfig"
)

// HostKeyError is a machine whose host key known_hosts does not vouch for. No authentication was
// attempted.
type HostKeyError struct {
	Host      string
	Address   string // as known_hosts spells it: "10.0.0.11" or "[10.0.0.11]:2222"
	Type      string // of the presented key: ssh-ed25519
	Known     string // fingerprint on file, "SHA256:…"; "" where the machine is not on file
	Presented string // fingerprint that the machine showed
	File      string // the known_hosts file
	Line      int    // of the entry that Known comes from; 0 where there is none
	Revoked   bool   // the presented key is marked @revoked there
	Err       error  // what is wrong with the machine's certificate, if an authority must vouch for it; nil for plain keys
}

func (e *HostKeyError) Error() string {
	switch {
	case e.Revoked:
		return fmt.Sprintf("%s: host key %s %s is marked @revoked at %s:%d: give the machine a new host key",
			e.Host, e.Type, e.Presented, e.File, e.Line)
	case e.Err != nil:
		return fmt.Sprintf("%s: no good host certificate, as %s:%d demands (@cert-authority %s): %v: "+
			"have that authority issue one for host key %s %s",
			e.Host, e.File, e.Line, e.Known, e.Err, e.Type, e.Presented)
	case e.Known != "":
		return fmt.Sprintf("%s: host key has changed: known %s (%s:%d), presented %s %s: "+
			"someone may be in between, or the machine was installed anew; "+
			"if it was, remove line %d of %s (ssh-keygen -f %s -R %s), then run slipway hosts scan",
			e.Host, e.Known, e.File, e.Line, e.Type, e.Presented, e.Line, e.File, quote(e.File), quote(e.Address))
	default:
		return fmt.Sprintf("%s: host key is unknown: known none (no entry for %s in %s), presented %s %s: "+
			"run slipway hosts scan, which shows the keys to compare and adds them",
			e.Host, e.Address, e.File, e.Type, e.Presented)
	}
}

// IsAbout reports whether the presented key is the one in public, the content of a .pub file.
func (e *HostKeyError) IsAbout(public []byte) bool {
	key, _, _, _, err := ssh.ParseAuthorizedKey(public)
	return err == nil && ssh.FingerprintSHA256(key) == e.Presented
}

// unknown reports whether known_hosts says nothing of the machine: the key may be added.
func (e *HostKeyError) unknown() bool { return !e.Revoked && e.Err == nil && e.Known == "" }

// ExitCode is for exit.Code.
func (*HostKeyError) ExitCode() int { return exit.Machine }

// knownKeys is what the known_hosts files say about one server. Safe for concurrent use.
type knownKeys struct {
	name      string // as known_hosts spells it
	principal string // that a host certificate must have
	file      string // where a new key belongs
	entries   []knownLine
	portless  []knownLine // for the name without its port, which OpenSSH accepts if there are no entries
	former    []knownLine // plain keys of the server's former address, if there are no other lines
	revoked   []knownLine
}

// findKnownKeys collects the lines about t. read returns the lines of a file.
func findKnownKeys(t target, read func(file string) ([]knownLine, error)) (*knownKeys, error) {
	if len(t.KnownHosts) == 0 && t.moreKnownHosts == "" {
		return nil, errors.New("no known_hosts file named: machines' host keys are always checked against one")
	}
	k := &knownKeys{name: t.knownName(), principal: strings.ToLower(cmp.Or(t.HostKeyAlias, t.HostName))}
	if k.file = t.moreKnownHosts; k.file == "" {
		k.file = t.KnownHosts[0]
	}
	for _, file := range t.KnownHosts {
		lines, err := read(file)
		if err != nil {
			return nil, err
		}
		k.add(lines)
	}
	if t.moreKnownHosts != "" && len(k.entries) == 0 {
		lines, err := read(t.moreKnownHosts)
		if err != nil {
			return nil, err
		}
		k.add(lines)
	}
	if len(k.entries) == 0 && k.name != k.principal {
		for _, file := range t.KnownHosts {
			lines, err := read(file)
			if err != nil {
				return nil, err
			}
			for _, l := range lines {
				if l.marker != markerRevoked && l.matches(k.principal) {
					k.portless = append(k.portless, l)
				}
			}
		}
	}
	if len(k.entries)+len(k.portless) == 0 && t.formerAddress != "" {
		t.HostName, t.formerAddress = t.formerAddress, ""
		was, err := findKnownKeys(t, read)
		if err != nil {
			return nil, err
		}
		k.former = slices.DeleteFunc(slices.Concat(was.entries, was.portless),
			func(l knownLine) bool { return l.marker != "" })
	}
	return k, nil
}

func (k *knownKeys) add(lines []knownLine) {
	for _, l := range lines {
		if l.marker == markerRevoked { // for all hosts, whichever it names
			k.revoked = append(k.revoked, l)
		} else if l.matches(k.name) {
			k.entries = append(k.entries, l)
		}
	}
}

// algorithms orders host key algorithms so that a server which has a key of a type on file shows
// that one. All others follow: a server that has none is to be told apart by its key's fingerprint.
func (k *knownKeys) algorithms() []string {
	all := []string{
		ssh.KeyAlgoED25519, ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521,
		ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256,
	}
	var certificates, onFile []string
	for _, e := range slices.Concat(k.entries, k.portless, k.former) {
		switch t := e.key.Type(); {
		case e.marker == markerAuthority:
			certificates = []string{ssh.CertAlgoED25519v01, ssh.CertAlgoECDSA256v01, ssh.CertAlgoECDSA384v01,
				ssh.CertAlgoECDSA521v01, ssh.CertAlgoRSASHA512v01, ssh.CertAlgoRSASHA256v01}
		case t == ssh.KeyAlgoRSA:
			onFile = append(onFile, ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256)
		default:
			onFile = append(onFile, t)
		}
	}
	// An old file may have a stale key of a weaker type beside the present one.
	preferred := slices.DeleteFunc(slices.Clone(all), func(a string) bool { return !slices.Contains(onFile, a) })
	rest := slices.DeleteFunc(all, func(a string) bool { return slices.Contains(onFile, a) })
	return slices.Concat(certificates, preferred, rest)
}

// check returns nil if the files vouch for key: they have the key itself, or the authority of its certificate.
func (k *knownKeys) check(host string, key ssh.PublicKey) *HostKeyError {
	cert, _ := key.(*ssh.Certificate)
	key = plain(key)
	out := &HostKeyError{Host: host, Address: k.name, File: k.file, Type: key.Type(), Presented: ssh.FingerprintSHA256(key)}
	for _, l := range k.revoked {
		if sameKey(plain(l.key), key) || cert != nil && sameKey(l.key, cert.SignatureKey) {
			out.Revoked, out.File, out.Line = true, l.file, l.number
			out.Err = errors.New("it is revoked")
			return out
		}
	}
	for _, l := range slices.Concat(k.entries, k.portless, k.former) {
		if l.marker == "" && sameKey(l.key, key) || l.marker == markerAuthority && k.checkCertificate(cert, l.key) == nil {
			return nil
		}
	}
	best := -1
	for _, l := range k.entries { // the error names the line that comes closest
		rank, err := 0, error(nil)
		switch {
		case l.marker == markerAuthority:
			if err = k.checkCertificate(cert, l.key); cert != nil && sameKey(l.key, cert.SignatureKey) {
				rank = 3
			}
		case l.key.Type() == key.Type():
			rank = 2
		default:
			rank = 1
		}
		if rank > best {
			best, out.Known, out.File, out.Line, out.Err = rank, ssh.FingerprintSHA256(l.key), l.file, l.number, err
		}
	}
	return out
}

// checkCertificate returns nil if cert is a valid certificate of authority for the server. cert may be nil.
func (k *knownKeys) checkCertificate(cert *ssh.Certificate, authority ssh.PublicKey) error {
	switch {
	case cert == nil:
		return errors.New("the machine shows none")
	case cert.CertType != ssh.HostCert:
		return errors.New("the machine shows a user's certificate")
	case !sameKey(cert.SignatureKey, authority):
		return errors.New("another authority has signed it")
	}
	principal := k.principal
	if i := slices.IndexFunc(cert.ValidPrincipals, func(p string) bool { return sshconfig.Match(p, principal) }); i >= 0 {
		principal = cert.ValidPrincipals[i]
	}
	return new(ssh.CertChecker).CheckCert(principal, cert)
}

// plain is a key without the certificate that may come with it.
func plain(key ssh.PublicKey) ssh.PublicKey {
	if cert, ok := key.(*ssh.Certificate); ok {
		return cert.Key
	}
	return key
}
