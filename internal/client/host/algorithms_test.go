package host_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/host/hosttest"
)

func TestHardenedServers(t *testing.T) {
	for _, config := range []string{
		"KexAlgorithms diffie-hellman-group16-sha512,diffie-hellman-group18-sha512",
		"KexAlgorithms diffie-hellman-group-exchange-sha256",
		"KexAlgorithms curve25519-sha256@libssh.org",
		"Ciphers aes192-ctr\nMACs hmac-sha2-512-etm@openssh.com",
		"Ciphers aes256-gcm@openssh.com\nMACs umac-128-etm@openssh.com",
	} {
		t.Run(config, func(t *testing.T) {
			t.Parallel()
			o := hosttest.Serve(t, hosttest.Setup{Config: config}).Options(t, "cp-1")
			if keys := scan(t, o); len(keys) != 1 || !keys[0].Known {
				t.Errorf("the scan finds %+v, want one known key", keys)
			}
			h, err := host.Connect(t.Context(), o)
			if err != nil {
				t.Fatal(err)
			}
			if err := h.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestNoCommonAlgorithm: such a machine runs, so it must not count as one that does not answer.
func TestNoCommonAlgorithm(t *testing.T) {
	for _, c := range []struct{ setting, theirs, ours string }{
		{"KexAlgorithms", "diffie-hellman-group18-sha512", "curve25519-sha256"},
		{"KexAlgorithms", "diffie-hellman-group1-sha1", "curve25519-sha256"},
		{"Ciphers", "aes128-cbc", "aes256-ctr"},
		{"Ciphers aes128-ctr\nMACs", "umac-128-etm@openssh.com", "hmac-sha2-256"},
		{"HostKeyAlgorithms", "ssh-rsa", "rsa-sha2-512"},
	} {
		t.Run(c.theirs, func(t *testing.T) {
			t.Parallel()
			server := hosttest.Serve(t, hosttest.Setup{Config: c.setting + " " + c.theirs, KeyTypes: []string{"rsa"}})
			_, err := host.Connect(t.Context(), server.Options(t, "cp-1"))
			if err == nil || !strings.Contains(err.Error(), c.theirs) || !strings.Contains(err.Error(), c.ours) {
				t.Errorf("got %v, want an error with %s and %s", err, c.theirs, c.ours)
			}
			if errors.As(err, new(*host.UnreachableError)) {
				t.Errorf("the machine counts as unreachable: %v", err)
			}
		})
	}
}

// TestServerWithOnlyCertificates: known_hosts has the key, and no authority.
func TestServerWithOnlyCertificates(t *testing.T) {
	needtest.Program(t, "ssh-keygen", "openssh-client")
	dir := t.TempDir()
	ca, _ := hosttest.NewKey(t, dir, "ca", "ed25519")
	path, key := hosttest.NewKey(t, dir, "host", "ed25519")
	shell(t, fmt.Sprintf("ssh-keygen -q -s %s -I test -h %s.pub", ca, path))
	server := hosttest.Serve(t, hosttest.Setup{KeyTypes: []string{},
		Config: fmt.Sprintf("HostKey %s\nHostCertificate %[1]s-cert.pub\nHostKeyAlgorithms %s", path, ssh.CertAlgoED25519v01)})
	_, other := hosttest.NewKey(t, dir, "other", "ed25519")
	server.HostKeys = []ssh.PublicKey{other}
	wrong := server.Options(t, "cp-1")
	server.HostKeys = []ssh.PublicKey{key}
	refused(t, server, wrong)
	h, err := host.Connect(t.Context(), server.Options(t, "cp-1"))
	if err != nil {
		t.Fatal(err)
	}
	if err := h.Close(); err != nil {
		t.Error(err)
	}
}
