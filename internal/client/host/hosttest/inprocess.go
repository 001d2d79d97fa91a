package hosttest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"testing"

	"golang.org/x/crypto/ssh"
)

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
