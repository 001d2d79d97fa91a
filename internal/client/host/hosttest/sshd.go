package hosttest

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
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

// ServeInProcess starts an SSH server inside the test's process, and stops it when the test ends. It needs neither root
// nor OpenSSH. Use it where a test needs a machine that answers, and [Serve] to test SSH itself.
//
// Any user can log in with the client key, and commands run as the user of the test. If forceCommand is not "", it runs
// instead of each command, which it finds in $SSH_ORIGINAL_COMMAND. [Server.Log] has a line for each tunnel.
func ServeInProcess(t testing.TB, forceCommand string) *Server {
	t.Helper()
	ignoreSSHConfig(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{Address: "127.0.0.1", Port: listener.Addr().(*net.TCPAddr).Port, User: "root", Dir: t.TempDir()}
	var client ssh.PublicKey
	s.Key, client = NewKey(t, s.Dir, "client", "ed25519")
	config := &ssh.ServerConfig{PublicKeyCallback: func(_ ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
		if !bytes.Equal(key.Marshal(), client.Marshal()) {
			return nil, errors.New("unknown key")
		}
		return nil, nil
	}}
	private, err := generate("ed25519")
	if err != nil {
		t.Fatal(err)
	}
	hostKey, err := ssh.NewSignerFromKey(private)
	if err != nil {
		t.Fatal(err)
	}
	config.AddHostKey(hostKey)
	s.HostKeys = []ssh.PublicKey{hostKey.PublicKey()}

	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return // the test has ended
			}
			running.Go(func() { s.serveConn(t.Context(), conn, config, forceCommand) })
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	return s
}

// serveConn returns when the connection and its commands have ended. The end of ctx ends them.
func (s *Server) serveConn(ctx context.Context, conn net.Conn, config *ssh.ServerConfig, forceCommand string) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	_, channels, requests, err := ssh.NewServerConn(conn, config)
	if err != nil {
		s.logLine("no login: " + err.Error())
		return
	}
	go ssh.DiscardRequests(requests)
	for c := range channels {
		running.Go(func() {
			serve := func() error { return serveSession(ctx, c, forceCommand) }
			if c.ChannelType() == "direct-tcpip" {
				s.logLine("port forward")
				serve = func() error { return serveTunnel(ctx, c) }
			}
			if err := serve(); err != nil {
				s.logLine(c.ChannelType() + ": " + err.Error())
			}
		})
	}
}

// serveSession runs one command: RFC 4254, section 6.5.
func serveSession(ctx context.Context, c ssh.NewChannel, forceCommand string) error {
	channel, requests, err := c.Accept()
	if err != nil {
		return err
	}
	defer channel.Close()
	request := <-requests
	go ssh.DiscardRequests(requests)
	if request == nil || request.Type != "exec" {
		return errors.New("expected a command")
	}
	var wanted struct{ Command string }
	if err := ssh.Unmarshal(request.Payload, &wanted); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", wanted.Command)
	if forceCommand != "" {
		cmd = exec.CommandContext(ctx, "/bin/sh", "-c", forceCommand)
		cmd.Env = append(os.Environ(), "SSH_ORIGINAL_COMMAND="+wanted.Command)
	}
	cmd.Stdout, cmd.Stderr = channel, channel.Stderr()
	stdin, err := cmd.StdinPipe() // with cmd.Stdin, Wait would wait for the end of the input
	if err != nil {
		return err
	}
	if err := request.Reply(true, nil); err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(stdin, channel) // the command need not read it
		_ = stdin.Close()
	}()
	if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		return err
	}
	if !cmd.ProcessState.Exited() {
		_, err = channel.SendRequest("exit-signal", false, ssh.Marshal(struct {
			Signal            string
			CoreDumped        bool
			Message, Language string
		}{Signal: string(ssh.SIGKILL)})) // package host does not tell signals apart
		return err
	}
	_, err = channel.SendRequest("exit-status", false,
		ssh.Marshal(struct{ Status uint32 }{uint32(cmd.ProcessState.ExitCode())}))
	return err
}

// serveTunnel connects to an address for the client: RFC 4254, section 7.2.
func serveTunnel(ctx context.Context, c ssh.NewChannel) error {
	var to struct {
		Host   string
		Port   uint32
		Origin []byte `ssh:"rest"`
	}
	if err := ssh.Unmarshal(c.ExtraData(), &to); err != nil {
		return c.Reject(ssh.ConnectionFailed, err.Error())
	}
	if !net.ParseIP(to.Host).IsLoopback() {
		return c.Reject(ssh.Prohibited, "tests stay on loopback")
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(to.Host, strconv.Itoa(int(to.Port))))
	if err != nil {
		return c.Reject(ssh.ConnectionFailed, err.Error())
	}
	defer conn.Close()
	channel, requests, err := c.Accept()
	if err != nil {
		return err
	}
	defer channel.Close()
	go ssh.DiscardRequests(requests)
	go func() {
		_, _ = io.Copy(conn, channel) // either end may hang up
		_ = conn.Close()
	}()
	_, err = io.Copy(channel, conn)
	return err
}

// NewKey writes a new private key of kind ed25519, ecdsa or rsa to dir/name, and its public half
// beside it.
func NewKey(t testing.TB, dir, name, kind string) (path string, public ssh.PublicKey) {
	t.Helper()
	private, err := generate(kind)
	if err != nil {
		t.Fatal(err)
	}
	block, err := ssh.MarshalPrivateKey(private, "")
	if err != nil {
		t.Fatal(err)
	}
	signer, err := ssh.NewSignerFromKey(private)
	if err != nil {
		t.Fatal(err)
	}
	path = filepath.Join(dir, name)
	if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path+".pub", ssh.MarshalAuthorizedKey(signer.PublicKey()), 0o644); err != nil {
		t.Fatal(err)
	}
	return path, signer.PublicKey()
}

func generate(kind string) (any, error) {
	switch kind {
	case "ed25519":
		_, private, err := ed25519.GenerateKey(rand.Reader)
		return private, err
	case "ecdsa":
		return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	case "rsa":
		return rsa.GenerateKey(rand.Reader, 2048)
	}
	return nil, fmt.Errorf("key of kind %q: expected ed25519, ecdsa or rsa", kind)
}
