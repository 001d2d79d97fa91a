package hosttest

import (
	"bufio"
	"bytes"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/sshconfig"
)

// Setup configures the server that [Serve] starts. The zero value selects the defaults.
type Setup struct {
	Listen   string   // address, 127.0.0.1 by default
	KeyTypes []string // of its host keys: ed25519 (the default), ecdsa, rsa
	Config   string   // more lines of sshd_config; they win over the server's own
	User     string   // that Options logs in as, root by default
	Mounts   string   // shell commands that run before sshd, in a mount namespace of its own
}

// Server is an SSH server on loopback, with host keys and configuration of its own. Every
// user of the machine may log in with its client key.
type Server struct {
	Address  string
	Port     int
	User     string
	HostKeys []ssh.PublicKey
	Key      string // path of the client's private key
	Dir      string // temporary; the test may put files there

	mounts string

	mu  sync.Mutex
	log bytes.Buffer
}

const sshd = "/usr/sbin/sshd"

// Serve starts a real OpenSSH server and stops it when the test ends. It needs root and openssh-server: see [needtest].
func Serve(t testing.TB, setup Setup) *Server {
	t.Helper()
	ignoreSSHConfig(t)
	needtest.Root(t, "run an SSH server that logs users in")
	needtest.Program(t, sshd, "openssh-server")
	if err := os.MkdirAll("/run/sshd", 0o755); err != nil { // sshd refuses to start without
		t.Fatal(err)
	}
	s := &Server{Address: setup.Listen, User: setup.User, Dir: PublicDir(t), mounts: setup.Mounts}
	if s.Address == "" {
		s.Address = "127.0.0.1"
	}
	if s.User == "" {
		s.User = "root"
	}
	var public ssh.PublicKey
	s.Key, public = NewKey(t, s.Dir, "client", "ed25519")
	authorized := s.write(t, "authorized_keys", string(ssh.MarshalAuthorizedKey(public)))
	if setup.KeyTypes == nil {
		setup.KeyTypes = []string{"ed25519"}
	}
	config := setup.Config + "\nAuthorizedKeysFile " + authorized + `
PidFile none
UsePAM no
StrictModes no
PasswordAuthentication no
KbdInteractiveAuthentication no
PermitRootLogin prohibit-password
SetEnv SHLVL=2
LogLevel VERBOSE
`
	// SHLVL: at a deeper level bash leaves out root's own .bashrc, which is none of the tests' business.
	for _, kind := range setup.KeyTypes {
		path, key := NewKey(t, s.Dir, "host_"+kind, kind)
		s.HostKeys = append(s.HostKeys, key)
		config += "HostKey " + path + "\n"
	}
	s.start(t, config)
	return s
}

// start finds a free port and runs sshd there; someone else may take the port in between.
func (s *Server) start(t testing.TB, config string) {
	t.Helper()
	for range 5 {
		l, err := net.Listen("tcp", net.JoinHostPort(s.Address, "0"))
		if err != nil {
			t.Fatal(err)
		}
		s.Port = l.Addr().(*net.TCPAddr).Port
		_ = l.Close()
		listen := "ListenAddress " + net.JoinHostPort(s.Address, strconv.Itoa(s.Port)) + "\n"
		if s.launch(t, s.write(t, "sshd_config", listen+config)) {
			return
		}
	}
	t.Fatalf("sshd does not start:\n%s", s.Log())
}

func (s *Server) launch(t testing.TB, config string) bool {
	t.Helper()
	cmd := exec.Command(sshd, "-D", "-e", "-f", config)
	if s.mounts != "" {
		cmd = exec.Command("unshare", append([]string{"-m", "sh", "-ec", s.mounts + "\nexec \"$@\"", "sh"}, cmd.Args...)...)
	}
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill() }) // it may have ended
	ready := make(chan bool, 1)
	go func() {
		lines := bufio.NewScanner(stderr) // children hold it open until the last session ends
		for lines.Scan() {
			s.logLine(lines.Text())
			if strings.HasPrefix(lines.Text(), "Server listening on") {
				ready <- true
			}
		}
		_ = cmd.Wait() // killed
		select {
		case ready <- false:
		default:
		}
	}()
	select {
	case ok := <-ready:
		return ok
	case <-time.After(30 * time.Second):
		return false
	}
}

func (s *Server) logLine(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.log.WriteString(line + "\n")
}

// Log returns what the server has logged so far. sshd logs at the level VERBOSE, because at DEBUG it would write to the
// stderr of commands.
func (s *Server) Log() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.String()
}

// KnownHosts writes a known_hosts file that vouches for servers and returns its path.
func KnownHosts(t testing.TB, servers ...*Server) string {
	t.Helper()
	var lines strings.Builder
	for _, s := range servers {
		for _, key := range s.HostKeys {
			lines.WriteString(knownhosts.Line([]string{s.addr()}, key) + "\n")
		}
	}
	path := filepath.Join(t.TempDir(), "known_hosts")
	if err := os.WriteFile(path, []byte(lines.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Options returns the options for logging in to the server as the node name, with a known_hosts file that has its keys.
func (s *Server) Options(t testing.TB, name string) host.Options {
	t.Helper()
	return host.Options{
		Name: name, Address: s.Address, Port: s.Port, User: s.User, PrivateKey: s.Key, KnownHosts: KnownHosts(t, s),
	}
}

// Hop returns the login for using the server as a bastion.
func (s *Server) Hop() host.Hop {
	return host.Hop{Address: s.Address, Port: s.Port, User: s.User, PrivateKey: s.Key}
}

func (s *Server) addr() string { return net.JoinHostPort(s.Address, strconv.Itoa(s.Port)) }

func (s *Server) write(t testing.TB, name, content string) string {
	t.Helper()
	path := filepath.Join(s.Dir, name)
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// PublicDir returns a temporary directory that other users can read, unlike one from t.TempDir.
func PublicDir(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// ignoreSSHConfig makes this process and its children ignore the user's SSH configuration.
// t.Setenv would rule out parallel tests.
func ignoreSSHConfig(t testing.TB) {
	t.Helper()
	if err := os.Setenv(sshconfig.FileVariable, "none"); err != nil {
		t.Fatal(err)
	}
}
