package main

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestMain lets a test start this executable as the server.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "etcd" {
		main()
		return
	}
	m.Run()
}

// fullPipe returns the end of a pipe at which each write blocks.
func fullPipe(t *testing.T) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close(); w.Close() })
	size, err := unix.FcntlInt(w.Fd(), unix.F_SETPIPE_SZ, logBuffer)
	if err == nil {
		_, err = w.Write(make([]byte, size))
	}
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func TestAMemberServesWhileNobodyReadsItsLog(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	const clients, peers = "unix://localhost:1", "unix://localhost:2"
	server := &exec.Cmd{Path: self, Dir: t.TempDir(), Stderr: fullPipe(t), Args: []string{
		"etcd", "--listen-client-urls=" + clients, "--advertise-client-urls=" + clients,
		"--listen-peer-urls=" + peers, "--initial-advertise-peer-urls=" + peers, "--initial-cluster=default=" + peers,
	}}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = server.Process.Kill(), server.Wait() }()

	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("unix", filepath.Join(server.Dir, "localhost:1"))
		},
	}}
	var health []byte
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		var answer *http.Response
		if answer, err = client.Get("http://localhost/health"); err != nil { // it makes a linearizable read
			continue
		}
		health, err = io.ReadAll(answer.Body)
		answer.Body.Close()
		if strings.Contains(string(health), `"health":"true"`) {
			return
		}
	}
	t.Errorf("/health = %q, %v; want a healthy member", health, err)
}
