package host_test

import (
	"crypto/ed25519"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh/agent"

	"github.com/slipway/slipway/internal/base/askpass"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/host/hosttest"
)

// operator returns an Asker that gives answer after delay, and a function that lists the questions so far.
func operator(t *testing.T, answer string, delay time.Duration) (*askpass.Asker, func() []string) {
	t.Helper()
	dir := t.TempDir()
	writeFile(t, dir+"/answer", answer+"\n")
	writeFile(t, dir+"/questions", "")
	script := fmt.Sprintf("#!/bin/sh\necho \"$1\" >>%s/questions; sleep %f; cat %[1]s/answer\n", dir, delay.Seconds())
	if err := os.WriteFile(dir+"/askpass", []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSH_ASKPASS", dir+"/askpass")
	t.Setenv("SSH_ASKPASS_REQUIRE", "force")
	t.Setenv("SSH_AUTH_SOCK", "")
	return askpass.New(nil), func() []string {
		text, err := os.ReadFile(dir + "/questions")
		if err != nil {
			t.Fatal(err)
		}
		return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
	}
}

func TestUserCertificateBesideTheKey(t *testing.T) {
	t.Setenv("SSH_AUTH_SOCK", "")
	ca, _ := hosttest.NewKey(t, t.TempDir(), "ca", "ed25519")
	server := hosttest.Serve(t, hosttest.Setup{Config: "TrustedUserCAKeys " + ca + ".pub"})
	for _, kind := range []string{"ed25519", "rsa"} {
		o := server.Options(t, "cp-1")
		o.PrivateKey, _ = hosttest.NewKey(t, t.TempDir(), "id", kind)
		sign := "ssh-keygen -q -s " + ca + " -I me -n root -V %s " + o.PrivateKey + ".pub"
		shell(t, fmt.Sprintf(sign, "20200101:20200102"))
		locked(t, o, "id-cert.pub", "expired 2020-01-0")
		shell(t, fmt.Sprintf(sign, "+1h"))
		connect(t, o)

		// The agent has the key and its certificate, and the files are gone.
		o.AgentSocket, _ = startAgent(t)
		shell(t, "SSH_AUTH_SOCK="+o.AgentSocket+" ssh-add "+o.PrivateKey)
		o.PrivateKey = ""
		connect(t, o)
	}
}

func TestPassphraseIsAskedOnceAndTakesNoTimeFromTheLogin(t *testing.T) {
	server := hosttest.Serve(t, hosttest.Setup{Config: "LoginGraceTime 2"})
	o := server.Options(t, "cp-1")
	shell(t, "ssh-keygen -q -p -a 1 -N secret -f "+o.PrivateKey)
	o.Asker, _ = operator(t, "wrong", 0)
	locked(t, o, "passphrase", "the answer was wrong")
	var questions func() []string
	o.Asker, questions = operator(t, "secret", 2200*time.Millisecond)
	o.Timeout = 2 * time.Second
	connect(t, o)
	connect(t, o)
	if got := questions(); len(got) != 1 || !strings.Contains(got[0], o.PrivateKey) {
		t.Errorf("asked %q", got)
	}
}

func TestPasswordLogin(t *testing.T) {
	name, _ := newUser(t, asking)
	for method, config := range map[string]string{
		"password":             "PasswordAuthentication yes",
		"keyboard-interactive": "UsePAM yes\nKbdInteractiveAuthentication yes\nAuthenticationMethods publickey,keyboard-interactive",
	} {
		t.Run(method, func(t *testing.T) {
			server := hosttest.Serve(t, hosttest.Setup{User: name, Config: config})
			o := server.Options(t, "cp-1")
			if method == "password" {
				o.PrivateKey = ""
				o.Asker, _ = operator(t, "wrong", 0)
				locked(t, o, "tried a password")
				if n := strings.Count(server.Log(), "Failed password"); n != 1 {
					t.Errorf("the wrong password was sent %d times", n)
				}
			}
			o.Asker = nil
			locked(t, o, "no terminal", method)
			var questions func() []string
			o.Asker, questions = operator(t, password, 0)
			connect(t, o)
			if got := run(t, connect(t, o), true, "id", "-u"); got != "0\n" {
				t.Errorf("id -u printed %q", got)
			}
			o.Name = "cp-2" // another machine gets no password unasked
			connect(t, o)
			if got := questions(); len(got) != 3 || !strings.HasPrefix(got[1], "sudo password of "+name+" on cp-1") {
				t.Errorf("asked %q", got)
			}
		})
	}
}

func TestAgentWithMoreKeysThanMaxAuthTries(t *testing.T) {
	server := hosttest.Serve(t, hosttest.Setup{Config: "MaxAuthTries 3"})
	o := server.Options(t, "cp-1")
	socket, held := startAgent(t)
	add := func(key any) {
		if err := held.Add(agent.AddedKey{PrivateKey: key}); err != nil {
			t.Fatal(err)
		}
	}
	for range 7 {
		_, key, err := ed25519.GenerateKey(nil)
		if err != nil {
			t.Fatal(err)
		}
		add(&key)
	}
	o.AgentSocket, o.PrivateKey = socket, ""
	if err := locked(t, o); strings.Count(err.Error(), "SHA256:") != 7 {
		t.Errorf("not every key was tried once: %v", err)
	}
	add(rawKey(t, server.Key))
	connect(t, o)

	// A public key selects one of the agent's keys, and IdentitiesOnly hides the others.
	other, _ := hosttest.NewKey(t, t.TempDir(), "other", "ed25519")
	o.Config = configure(t, "IdentitiesOnly yes\nIdentityFile %s\nIdentityFile %s\n", other, filepath.Join(t.TempDir(), "none"))
	if err := locked(t, o); strings.Count(err.Error(), "SHA256:") != 1 {
		t.Errorf("expected one key: %v", err)
	}
	o.Config = configure(t, "IdentitiesOnly yes\nIdentityFile %s.pub\n", server.Key)
	if _, err := host.Connect(t.Context(), o); err != nil {
		t.Error(err)
	}
}
