package storetest

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/needtest"
)

// Server is a running S3 server for tests. It has one bucket, and stores objects in a directory.
type Server struct {
	store.Bucket
	Credentials string // path of a file, in the form of AWS's shared credentials
	Secret      string // the secret access key
	Folder      string // directory that holds the objects
	tls         []string
}

// Serve starts the S3 server versitygw on the loopback address, with plain HTTP. The server stops when the test ends.
func Serve(t testing.TB) *Server {
	t.Helper()
	return serve(t, versitygw, loopback, nil)
}

// ServeRclone is like [Serve], but starts rclone's S3 server.
func ServeRclone(t testing.TB) *Server {
	t.Helper()
	needtest.Tool(t, "rclone")
	return serve(t, rclone, loopback, nil)
}

// ServeAt is like [Serve], but listens on the given local IP address, so that other machines can connect.
func ServeAt(t testing.TB, address string) *Server {
	t.Helper()
	return serve(t, versitygw, address, nil)
}

// ServeTLS is like [Serve], but uses HTTPS. The server's self-signed certificate is in the CA field of the result.
func ServeTLS(t testing.TB) *Server {
	t.Helper()
	return serve(t, versitygw, loopback, newPair(t))
}

const loopback = "127.0.0.1"

func serve(t testing.TB, k kind, at string, tls *pair) *Server {
	t.Helper()
	program, err := k.program()
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(at, "0"))
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	if err := listener.Close(); err != nil {
		t.Fatal(err)
	}
	random := make([]byte, 16)
	if _, err := rand.Read(random); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	s := &Server{
		Bucket: store.Bucket{Endpoint: address, Name: "archives", Region: "us-east-1", Insecure: true}, Secret: hex.EncodeToString(random),
		Credentials: filepath.Join(dir, "credentials"), Folder: filepath.Join(dir, "objects"),
	}
	if err := os.Mkdir(s.Folder, 0o700); err != nil {
		t.Fatal(err)
	}
	keys := fmt.Sprintf("[default]\naws_access_key_id = tester\naws_secret_access_key = %s\n", s.Secret)
	if err := os.WriteFile(s.Credentials, []byte(keys), 0o600); err != nil {
		t.Fatal(err)
	}
	if tls != nil {
		s.Insecure, s.CA = false, tls.cert
		s.tls = tls.write(t, dir)
	}
	s.run(t, program, k)
	s.makeBucket(t)
	return s
}

func (s *Server) run(t testing.TB, program string, k kind) {
	t.Helper()
	var said bytes.Buffer
	cmd := exec.Command(program, k.args(s)...)
	cmd.Env = append(k.env(s), "HOME="+filepath.Dir(s.Folder))
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended by itself, which Wait tells
		_ = cmd.Wait()         // it was killed
		if t.Failed() {
			t.Logf("the S3 server said: %s", said.String())
		}
	})
}

// makeBucket makes the bucket as soon as the server answers.
func (s *Server) makeBucket(t testing.TB) {
	t.Helper()
	options := &minio.Options{Creds: credentials.NewStaticV4("tester", s.Secret, ""), Region: s.Region, Secure: !s.Insecure}
	if !s.Insecure {
		options.Transport = trusting(t, s.CA)
	}
	client, err := minio.New(s.Endpoint, options)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for {
		err := client.MakeBucket(ctx, s.Name, minio.MakeBucketOptions{Region: s.Region})
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatal(err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}
