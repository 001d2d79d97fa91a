package pki

import "time"

// CANotice returns how long before its end operators are warned of a CA that is valid for lifetime in all: a year, or
// half of a short life.
func CANotice(lifetime time.Duration) time.Duration { return min(365*24*time.Hour, lifetime/2) }

// CAWarningTime returns the time from which operators are warned that one of the CAs ends.
func (s *Set) CAWarningTime() (first time.Time) {
	for _, kp := range s.authorities {
		cert, err := kp.certificate()
		if err != nil {
			continue // every constructor checks the certificates
		}
		if from := cert.NotAfter.Add(-CANotice(cert.NotAfter.Sub(cert.NotBefore))); first.IsZero() || from.Before(first) {
			first = from
		}
	}
	return first
}
