package pki

import (
	"errors"
	"fmt"
	"maps"
	"time"
)

// ErrRotating says that a rotation must finish first.
var ErrRotating = errors.New("a rotation is unfinished")

// Extend signs the three CAs again with their own keys, so that they are valid for lifetime from now. All certificates
// that they have signed stay valid. It also works for a CA that has expired, and never shortens one. The new certificates
// are self-signed, and may sign a successor. Extend reports whether a CA has changed. It refuses during a rotation,
// unless a CA has expired: the rotation cannot go on then. On error the Set is unchanged.
func (s *Set) Extend(lifetime time.Duration, now time.Time) (bool, error) {
	if s.history.Phase != NotRotating && !now.After(s.CAsEnd()) {
		return false, ErrRotating
	}
	extended := map[string]KeyPair{}
	for _, a := range Authorities() {
		cert, key, err := s.authorities[a.Name].signer()
		if err != nil {
			return false, fmt.Errorf("the %s CA: %w", a.Name, err)
		}
		// Less than a hundredth is not worth a restart. So a command that was killed does not extend twice.
		if now.Add(lifetime - lifetime/100).Before(cert.NotAfter) {
			continue
		}
		if cert.MaxPathLenZero {
			cert.MaxPathLen, cert.MaxPathLenZero = -1, false
		}
		cert.NotAfter = now.Add(lifetime)
		text, err := signCA(cert, cert, key)
		if err != nil {
			return false, err
		}
		extended[a.Name] = KeyPair{Cert: text, Key: s.authorities[a.Name].Key}
	}
	if len(extended) == 0 {
		return false, nil
	}
	if s.history.Phase != NotRotating {
		now = s.history.Since // the phase goes on
	}
	s.enter(s.history.Phase, now)
	maps.Copy(s.authorities, extended)
	return true, nil
}

// CAsEnd returns the time at which the first of the three CAs expires.
func (s *Set) CAsEnd() (end time.Time) {
	for _, kp := range s.authorities {
		if cert, err := kp.certificate(); err == nil && (end.IsZero() || cert.NotAfter.Before(end)) {
			end = cert.NotAfter
		}
	}
	return end
}
