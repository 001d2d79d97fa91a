package host

import (
	"sync"

	"golang.org/x/sync/singleflight"
)

const (
	// maxConcurrentLogins limits parallel logins. Each holds a connection to the SSH agent.
	maxConcurrentLogins = 128
	// maxConcurrentProxies limits parallel logins through ProxyCommands. These often log in to one jump host, whose
	// sshd drops connections while more than ten are logging in.
	maxConcurrentProxies = 10
	// machinesPerBastionLogin is how many machines share one login to a bastion. Its sshd needs a file descriptor for
	// each, and often has only 1024.
	machinesPerBastionLogin = 500
)

// Shared lets many SSH connections share their logins to bastions and the parsed keys and known_hosts files. It
// also limits parallel logins. The zero value is ready for concurrent use. Close it after the connections.
type Shared struct {
	mu       sync.Mutex
	known    map[string][]knownLine // by file
	keys     map[string]*keyFile    // by path
	bastions map[string]*link       // by the route to them
	logins   chan struct{}
	proxies  chan struct{}
	machines int
	dials    singleflight.Group
}

// lock locks s, and initializes it at the first call.
func (s *Shared) lock() {
	s.mu.Lock()
	if s.logins == nil {
		s.logins, s.proxies = make(chan struct{}, maxConcurrentLogins), make(chan struct{}, maxConcurrentProxies)
		s.known, s.keys, s.bastions = map[string][]knownLine{}, map[string]*keyFile{}, map[string]*link{}
	}
}

// admit waits for a free login slot, which release frees again. It returns the machine's sequence number.
func (s *Shared) admit() (number int, release func()) {
	s.lock()
	s.machines++
	number = s.machines
	s.mu.Unlock()
	s.logins <- struct{}{}
	return number, func() { <-s.logins }
}

// admitProxy waits until a ProxyCommand may start. Call release when its login has ended.
func (s *Shared) admitProxy() (release func()) {
	s.lock()
	proxies := s.proxies
	s.mu.Unlock()
	proxies <- struct{}{}
	return func() { <-proxies }
}

// knownKeys returns what the known_hosts files say about t. It reads each file once.
func (s *Shared) knownKeys(t target) (*knownKeys, error) {
	return findKnownKeys(t, func(file string) (lines []knownLine, err error) {
		s.lock()
		defer s.mu.Unlock()
		lines, ok := s.known[file]
		if !ok {
			if lines, err = readKnownHosts(file); err == nil {
				s.known[file] = lines
			}
		}
		return lines, err
	})
}

// keyFile returns the key at path. It reads each file once.
func (s *Shared) keyFile(path string) *keyFile {
	s.lock()
	defer s.mu.Unlock()
	if s.keys[path] == nil {
		s.keys[path] = readKeyFile(path)
	}
	return s.keys[path]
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
