package host_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/host/hosttest"
)

func scan(t *testing.T, o host.Options) []host.HostKey {
	t.Helper()
	keys, err := host.ScanHostKeys(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func remember(t *testing.T, keys []host.HostKey) {
	t.Helper()
	if err := host.AddKnownHosts(keys); err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// A key that was scanned and remembered is one to connect with. What the file had stays in it.
func TestScan(t *testing.T) {
	_, other := hosttest.NewKey(t, t.TempDir(), "other", "ed25519")
	for name, before := range map[string]string{"new file": "", "no line end": "# ours\n" + knownhosts.Line([]string{"other"}, other)} {
		t.Run(name, func(t *testing.T) {
			server := hosttest.Serve(t, hosttest.Setup{KeyTypes: []string{"rsa", "ed25519"}})
			o := server.Options(t, "cp-1")
			o.PrivateKey = "/nowhere" // nobody logs in
			o.KnownHosts = filepath.Join(t.TempDir(), "new", "known_hosts")
			want := knownhosts.Line([]string{addr(server)}, server.HostKeys[1]) + "\n"
			if before != "" {
				o.KnownHosts = writeFile(t, filepath.Join(t.TempDir(), "known_hosts"), before)
				want = before + "\n" + want
			}
			keys := scan(t, o)
			if len(keys) != 1 || keys[0].Known || keys[0].Bastion || keys[0].Name != "cp-1" || keys[0].Address != addr(server) ||
				keys[0].Type != ssh.KeyAlgoED25519 || keys[0].Fingerprint != ssh.FingerprintSHA256(server.HostKeys[1]) {
				t.Fatalf("scanned %+v", keys)
			}
			remember(t, keys)
			remember(t, keys) // changes nothing
			if got := readFile(t, o.KnownHosts); got != want {
				t.Errorf("known_hosts holds\n%s\nwant\n%s", got, want)
			}
			if again := scan(t, o); len(again) != 1 || !again[0].Known {
				t.Errorf("scanned again: %+v", again)
			}
			if log := server.Log(); strings.Contains(log, "authenticating user") || strings.Contains(log, "publickey") {
				t.Errorf("authentication was attempted:\n%s", log)
			}
			o.PrivateKey = server.Key
			connect(t, o)
		})
	}
}

// A key that the file refuses is never added, whether it was so before the scan or is so by now.
func TestScanRefuses(t *testing.T) {
	server := hosttest.Serve(t, hosttest.Setup{})
	_, other := hosttest.NewKey(t, t.TempDir(), "other", "ecdsa")
	line := knownhosts.Line([]string{addr(server)}, other) + "\n"
	for name, text := range map[string]string{
		"changed":     line,
		"revoked":     "@revoked " + knownhosts.Line([]string{"*"}, server.HostKeys[0]) + "\n",
		"certificate": "@cert-authority " + line,
	} {
		t.Run(name, func(t *testing.T) {
			o := server.Options(t, "cp-1")
			o.KnownHosts = filepath.Join(t.TempDir(), "known_hosts")
			keys := scan(t, o)
			writeFile(t, o.KnownHosts, text)
			_, err := host.ScanHostKeys(t.Context(), o)
			for what, err := range map[string]error{"scan": err, "remember": host.AddKnownHosts(keys)} {
				var bad *host.HostKeyError
				if !errors.As(err, &bad) || bad.Revoked != (name == "revoked") || (bad.Err == nil) != (name == "changed") || !strings.HasPrefix(err.Error(), "cp-1 (127.0.0.1:") {
					t.Errorf("%s: %v", what, err)
				}
			}
			if now := readFile(t, o.KnownHosts); now != text {
				t.Errorf("known_hosts was changed:\n%s", now)
			}
		})
	}
}

// Each scan gets one hop further: nobody logs in to a bastion whose key is not known.
func TestScanBehindBastions(t *testing.T) {
	servers, o := chain(t)
	o.KnownHosts = filepath.Join(t.TempDir(), "known_hosts")
	for i := range servers {
		keys := scan(t, o)
		if len(keys) != i+1 {
			t.Fatalf("scan %d found %+v", i, keys)
		}
		for j, k := range keys {
			if k.Known != (j < i) || k.Bastion != (j < 2) || k.Address != addr(servers[j]) {
				t.Errorf("scan %d found %+v", i, k)
			}
		}
		if log := servers[i].Log(); strings.Contains(log, "publickey") {
			t.Errorf("hop %d: authentication was attempted:\n%s", i, log)
		}
		remember(t, keys)
	}
	connect(t, o)
}

func TestScanKnowsCertificates(t *testing.T) {
	needtest.Program(t, "ssh-keygen", "openssh-client")
	dir := t.TempDir()
	ca, caKey := hosttest.NewKey(t, dir, "ca", "ed25519")
	signed, _ := hosttest.NewKey(t, dir, "host", "ed25519")
	shell(t, fmt.Sprintf("ssh-keygen -q -s %s -I test -h -n 127.0.0.1 %s.pub", ca, signed))
	server := hosttest.Serve(t, hosttest.Setup{KeyTypes: []string{}, Config: "HostKey " + signed + "\nHostCertificate " + signed + "-cert.pub\n"})
	o := server.Options(t, "cp-1")
	o.KnownHosts = writeFile(t, filepath.Join(dir, "known_hosts"), "@cert-authority "+knownhosts.Line([]string{addr(server)}, caKey)+"\n")
	if keys := scan(t, o); len(keys) != 1 || !keys[0].Known || keys[0].Type != ssh.KeyAlgoED25519 {
		t.Errorf("scanned %+v", keys)
	}
}

func TestScanUnreachable(t *testing.T) {
	server := hosttest.Serve(t, hosttest.Setup{})
	o := server.Options(t, "cp-1")
	o.Port = 1
	_, err := host.ScanHostKeys(t.Context(), o)
	unreachable(t, err, host.PhaseConnect, "cp-1 (127.0.0.1:1)")
}

// TestTwoKeysForOneAddress: one of them is not the machine's.
func TestTwoKeysForOneAddress(t *testing.T) {
	var keys []host.HostKey
	file := filepath.Join(t.TempDir(), "known_hosts")
	for range 2 {
		o := hosttest.Serve(t, hosttest.Setup{}).Options(t, "cp-1")
		o.KnownHosts = file
		found := scan(t, o)[0]
		found.Address = "10.0.0.11"
		keys = append(keys, found)
	}
	if err := host.AddKnownHosts(keys); err == nil || !strings.Contains(err.Error(), "answered with two keys") {
		t.Errorf("%v", err)
	}
	if _, err := os.Stat(file); err == nil {
		t.Error("known_hosts was written")
	}
}

// The key of a machine's former address counts for the new one, unless known_hosts has another key for that.
func TestFormerAddress(t *testing.T) {
	server := hosttest.ServeInProcess(t, "")
	_, other := hosttest.NewKey(t, t.TempDir(), "other", "ed25519")
	line := func(address string, key ssh.PublicKey) string {
		return knownhosts.Line([]string{net.JoinHostPort(address, strconv.Itoa(server.Port))}, key) + "\n"
	}
	own := line("192.0.2.1", server.HostKeys[0])
	for name, test := range map[string]struct {
		known    string
		accepted bool
	}{
		"its own key":                    {own, true},
		"the key of another machine":     {line("192.0.2.2", server.HostKeys[0]), false},
		"another key than before":        {line("192.0.2.1", other), false},
		"another key at the new address": {own + line(server.Address, other), false},
	} {
		o := server.Options(t, "w-1")
		o.KnownHosts, o.FormerAddress = writeFile(t, filepath.Join(t.TempDir(), "known_hosts"), test.known), "192.0.2.1"
		keys, err := host.ScanHostKeys(t.Context(), o)
		if accepted := err == nil && keys[0].Known && keys[0].Moved; accepted != test.accepted {
			t.Fatalf("%s: scanned %+v, %v", name, keys, err)
		}
		if test.accepted {
			connect(t, o)
			remember(t, keys)
			o.FormerAddress = ""
			connect(t, o)
			continue
		}
		_, err = host.Connect(t.Context(), o)
		refused, ok := errors.AsType[*host.HostKeyError](err)
		if !ok || !refused.IsAbout(ssh.MarshalAuthorizedKey(server.HostKeys[0])) || refused.IsAbout(ssh.MarshalAuthorizedKey(other)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
