package host

import (
	"sync"

	"golang.org/x/sync/singleflight"
)

const (
	// maxConcurrentLogins limits parallel logins. Each holds a connection to the SSH agent.
	maxConcurrentLogins = 128
	// machinesPerBastionLogin is how many machines share one login to a bastion. Its sshd needs a file descriptor for
	// each, and often has only 1024.
	machinesPerBastionLogin = 500
)

// Shared lets many SSH connections share their logins to bastions and the parsed known_hosts files. It also limits
// parallel logins. The zero value is ready for concurrent use. Close it after the connections.
type Shared struct {
	mu       sync.Mutex
	known    map[string]*knownHosts // by file
	bastions map[string]*link       // by the route to them
	logins   chan struct{}
	machines int
	dials    singleflight.Group
}

// admit waits for a free login slot, which release frees again. It returns the machine's sequence number.
func (s *Shared) admit() (number int, release func()) {
	s.mu.Lock()
	if s.logins == nil {
		s.logins, s.known, s.bastions =
			make(chan struct{}, maxConcurrentLogins), map[string]*knownHosts{}, map[string]*link{}
	}
	s.machines++
	number = s.machines
	s.mu.Unlock()
	s.logins <- struct{}{}
	return number, func() { <-s.logins }
}

func (s *Shared) knownHosts(file string) (_ *knownHosts, err error) {
	if s == nil {
		return readKnownHosts(file)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.known[file] == nil {
		s.known[file], err = readKnownHosts(file)
	}
	return s.known[file], err
}

// bastion returns the shared link for a route, and calls dial only if there is no live one.
func (s *Shared) bastion(way string, dial func() (*link, error)) (*link, error) {
	found, err, _ := s.dials.Do(way, func() (any, error) {
		s.mu.Lock()
		l := s.bastions[way]
		s.mu.Unlock()
		if l != nil && l.lost() == nil {
			return l, nil
		}
		l, err := dial()
		if err == nil {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.bastions[way] = l
		}
		return l, err
	})
	return found.(*link), err
}

// Close logs out of the bastions.
func (s *Shared) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.bastions {
		l.close(errClosed)
	}
}
