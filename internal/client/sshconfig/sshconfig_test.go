package sshconfig

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/needtest"
)

// inHome returns the Config of an operator whose ~/.ssh/config is text.
func inHome(t *testing.T, text string) (c *Config, home string) {
	t.Helper()
	needtest.Program(t, "ssh", "openssh-client")
	home = t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv(FileVariable, "")
	if err := os.Mkdir(home+"/.ssh", 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(home+"/.ssh/config", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return new(Config), home
}

func lookup(t *testing.T, c *Config, name string) Host {
	t.Helper()
	h, err := c.Lookup(t.Context(), name, "", 0)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func TestSettings(t *testing.T) {
	c, home := inHome(t, `Host n1
 HostName 10.0.0.1
 User admin
 IdentityFile "~/keys/%r at %h"
 UserKnownHostsFile ~/.ssh/a "/b c"
 GlobalKnownHostsFile /dev/null
 ProxyJump me@corp@j1:23,[::1]:24,j3
 PasswordAuthentication no
`)
	h := lookup(t, c, "n1")
	got := fmt.Sprint(h.HostName, " ", h.User, h.IdentityFiles, strings.Join(h.KnownHosts, "|"), h.Jumps, h.Methods)
	want := "10.0.0.1 admin[~/keys/admin at 10.0.0.1]~/.ssh/a|/b c[{j1 me@corp 23} {::1  24} {j3  0}] [publickey keyboard-interactive]"
	if got = strings.ReplaceAll(got, home, "~"); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if h := lookup(t, c, "other"); h.User != "" || !slices.Contains(h.IdentityFiles, filepath.Join(home, ".ssh/id_ed25519")) {
		t.Errorf("a host without settings: %+v", h)
	}
}

func TestHostsThatAreAlikeShareOneRunOfSSH(t *testing.T) {
	c, _ := inHome(t, "Host 10.0.* !10.0.3.7\n Port 2222\nMatch host=10.0.1.?\n User one\n")
	lookup(t, c, "1") // ssh takes it for an address
	if h := lookup(t, c, "other"); h.HostName != "other" {
		t.Errorf("HostName is %s", h.HostName)
	}
	for i := range 1000 {
		name := fmt.Sprintf("10.0.%d.%d", i/250, i%250)
		h := lookup(t, c, name)
		if h.HostName != name || (h.Port == 22) != (name == "10.0.3.7") || (h.User == "one") != (i >= 250 && i < 260) {
			t.Fatalf("%s: %+v", name, h)
		}
	}
	if len(c.answers) != 5 {
		t.Errorf("ssh ran %d times", len(c.answers))
	}
	for _, text := range []string{"HostName %h.lan\n", "Match exec \"test %n = b\"\n HostName b.lan\n"} {
		c, _ = inHome(t, text)
		if lookup(t, c, "a"); lookup(t, c, "b").HostName != "b.lan" {
			t.Errorf("with %q, b has the settings of a", text)
		}
	}
}

func TestBadInput(t *testing.T) {
	c, home := inHome(t, "\nNoSuchOption yes\n")
	if _, err := c.Lookup(t.Context(), "a", "", 0); exit.Code(err) != exit.Input || !strings.Contains(err.Error(), home+"/.ssh/config: line 2") {
		t.Errorf("error %v", err)
	}
	t.Setenv(FileVariable, "none")
	c = new(Config)
	lookup(t, c, "a")
	for _, word := range []string{"-oProxyCommand=id", "a b", "a;b", "$(id)", "`id`", "a\n", "a'"} {
		_, asHost := c.Lookup(t.Context(), word, "", 0)
		if _, asUser := c.Lookup(t.Context(), "a", word, 0); asHost == nil || asUser == nil {
			t.Errorf("%q is accepted: %v, %v", word, asHost, asUser)
		}
	}
}

func TestLocalUserCountsOnlyInItsOwnBlock(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	c, _ := inHome(t, fmt.Sprintf("Host nas* !nas2\n User %s\nHost pi\n HostName pi.lan\nMatch host *.lan\n User %[1]s\n", me.Username))
	for name, want := range map[string]string{"nas": me.Username, "pi": me.Username, "nas2": "", "10.0.0.1": ""} {
		if got := lookup(t, c, name).User; got != want {
			t.Errorf("%s has the user %q, expected %q", name, got, want)
		}
	}
	if _, err := c.Lookup(t.Context(), "::%x@nas", "", 0); err == nil {
		t.Error("a host name with @ is accepted")
	}
}
