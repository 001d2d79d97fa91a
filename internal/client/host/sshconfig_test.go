package host_test

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/host/hosttest"
	"github.com/slipway/slipway/internal/client/sshconfig"
)

// configure returns an SSH configuration with the formatted text. Call it after the servers have started.
func configure(t *testing.T, format string, args ...any) *sshconfig.Config {
	t.Helper()
	needtest.Program(t, "ssh", "openssh-client")
	t.Setenv("HOME", t.TempDir())
	t.Setenv("SSH_AUTH_SOCK", "")
	t.Setenv(sshconfig.FileVariable, writeFile(t, filepath.Join(t.TempDir(), "config"), fmt.Sprintf(format, args...)))
	return new(sshconfig.Config)
}

func hostBlock(alias string, s *hosttest.Server) string {
	return fmt.Sprintf("Host %s\n HostName %s\n Port %d\n User %s\n IdentityFile %s\n", alias, s.Address, s.Port, s.User, s.Key)
}

func TestConfigNamesUserKeyAndJumpHosts(t *testing.T) {
	servers, declared := chain(t)
	included := writeFile(t, filepath.Join(t.TempDir(), "jumps"),
		hostBlock("outer", servers[0])+hostBlock("inner", servers[1])+" ProxyJump outer\n")
	config := configure(t, "Include %s\n%sMatch originalhost node1\n ProxyJump inner\nHost *\n UserKnownHostsFile %s\n ForwardAgent yes\n",
		included, hostBlock("node1", servers[2]), declared.KnownHosts)
	socket, _ := startAgent(t)
	t.Setenv("SSH_AUTH_SOCK", socket)
	for _, address := range []string{"node1", servers[2].Address} { // as ssh_address, and as the node's name
		h := connect(t, host.Options{Name: "cp-1", Address: address, Alias: "node1", Config: config})
		if got := run(t, h, false, "sh", "-c", `echo "agent:$SSH_AUTH_SOCK"`); got != "agent:\n" {
			t.Errorf("the agent is forwarded: %s", got)
		}
	}
	logins := func(i int) int { return strings.Count(servers[i].Log(), "Accepted publickey") }
	declared.Config, declared.Alias, declared.Bastions, declared.Direct = config, "node1", nil, true
	connect(t, declared)
	if logins(0) != 2 || logins(1) != 2 {
		t.Errorf("the jump hosts saw %d and %d logins, expected 2 each", logins(0), logins(1))
	}
	// The alias of another machine is not this node's.
	_, err := host.Connect(t.Context(), host.Options{Name: "cp-1", Address: "127.0.0.9", Port: 1, Alias: "node1", Config: config})
	unreachable(t, err, host.PhaseConnect, "127.0.0.9:1")
}

func TestClusterFileWinsOverConfig(t *testing.T) {
	server := hosttest.Serve(t, hosttest.Setup{})
	o := server.Options(t, "cp-1")
	o.Bastions = []host.Hop{{Address: "gate"}}
	o.Config = configure(t, "%sHost 127.*\n User nobody\n Port 1\n ProxyCommand false\n IdentityFile /none\n UserKnownHostsFile /none\n",
		hostBlock("gate", server))
	connect(t, o)
}

func TestConfigCannotTurnOffHostKeyChecks(t *testing.T) {
	server := hosttest.Serve(t, hosttest.Setup{})
	o := server.Options(t, "cp-1")
	o.KnownHosts = ""
	o.Config = configure(t, "StrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nNoHostAuthenticationForLocalhost yes\nHostKeyAlias Pet\n")
	if bad := refused(t, server, o); bad.File != os.Getenv("HOME")+"/.ssh/known_hosts" || bad.Address != "pet" {
		t.Errorf("error holds %+v", bad)
	}
	keys, err := host.ScanHostKeys(t.Context(), o)
	if err = errors.Join(err, host.AddKnownHosts(keys)); err != nil {
		t.Fatal(err)
	}
	connect(t, o)
}

// The known_hosts of a cluster file must not vouch for an impostor of the operator's own jump host.
func TestOwnKnownHostsDecideAboutJumpHosts(t *testing.T) {
	server := hosttest.Serve(t, hosttest.Setup{})
	_, genuine := hosttest.NewKey(t, t.TempDir(), "genuine", "ed25519")
	own := writeFile(t, filepath.Join(t.TempDir(), "known_hosts"), knownhosts.Line([]string{addr(server)}, genuine)+"\n")
	o := server.Options(t, "cp-1")
	o.Config = configure(t, "UserKnownHostsFile %s\n%sHost 127.*\n ProxyJump gate\n", own, hostBlock("gate", server))
	if bad := refused(t, server, o); bad.File != own {
		t.Errorf("error holds %+v", bad)
	}
}

func TestProxyCommand(t *testing.T) {
	server := hosttest.Serve(t, hosttest.Setup{})
	o, log := server.Options(t, "cp-1"), filepath.Join(t.TempDir(), "log")
	const proxy = `Match exec "echo match %%n >>%[1]s"
 ProxyCommand sh -c 'echo proxy %%h %%r >>%[1]s; exec ssh -F none -i %s -o UserKnownHostsFile=%s -p %%p -W %%h:%%p 127.0.0.1'
`
	o.Config = configure(t, proxy, log, server.Key, o.KnownHosts)
	o.IP = netip.MustParseAddr(server.Address)
	for _, o.Address = range []string{"from-the-cluster", "-oProxyCommand=from-the-cluster", "$(from-the-cluster)"} {
		if got := run(t, connect(t, o), false, "echo", "hello"); got != "hello\n" {
			t.Errorf("output %q", got)
		}
	}
	o.Address = "fe80::1%$(from-the-cluster)"
	if _, err := host.Connect(t.Context(), o); err == nil {
		t.Error("an address with a command in its zone is accepted")
	}
	if text, err := os.ReadFile(log); err != nil || strings.Contains(string(text), "from-the-cluster") ||
		strings.Count(string(text), "proxy 127.0.0.1 root\n") != 3 {
		t.Errorf("the commands of the configuration saw: %s%v", text, err)
	}

	o.Address, o.Config = server.Address, configure(t, "ProxyCommand no-such-proxy %%h\n")
	_, err := host.Connect(t.Context(), o)
	if err == nil || errors.As(err, new(*host.UnreachableError)) || !strings.Contains(err.Error(), "no-such-proxy") {
		t.Errorf("a missing program: %v", err)
	}
}

func TestKnownHostsAfterYearsOfUse(t *testing.T) {
	server := hosttest.Serve(t, hosttest.Setup{KeyTypes: []string{"ed25519", "rsa"}})
	key := strings.TrimPrefix(knownhosts.Line([]string{"x"}, server.HostKeys[0]), "x ")
	_, other := hosttest.NewKey(t, t.TempDir(), "old", "rsa")
	stale := knownhosts.Line([]string{addr(server)}, other) + "\n"
	junk := "host ssh-ed25519 nonsense\nold 1024 35 1234\n@odd x y z\n|1|x " + key + "\n" + strings.Repeat("x", 1<<17) + "\n"
	for name, c := range map[string]struct{ text, want string }{
		"damaged lines":        {junk + addr(server) + "\t" + key + " a long comment of words\r\n", ""},
		"only damaged lines":   {junk, "host key is unknown"},
		"a stale key":          {stale + addr(server) + " " + key, ""},
		"a pattern":            {"other,* " + key, ""},
		"a negated pattern":    {"*,!*127.0.0.1* " + key, "host key is unknown"},
		"without the port":     {"127.0.0.1 " + key, ""},
		"an unused authority":  {"@cert-authority " + stale + addr(server) + " " + key, ""},
		"an authority's key":   {"@cert-authority * " + key, "no good host certificate"},
		"a damaged revocation": {"* " + key + "\n@revoked " + key, "known_hosts:2: this @revoked line"},
	} {
		o := server.Options(t, "cp-1")
		writeFile(t, o.KnownHosts, c.text)
		h, err := host.Connect(t.Context(), o)
		if err == nil {
			_ = h.Close()
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error %v, expected %q", name, err, c.want)
		}
	}
}

// The line of a host called "pty" would let its key log in to the operator's computer.
func TestHostKeysAreNotAddedToOtherFiles(t *testing.T) {
	server, dir := hosttest.Serve(t, hosttest.Setup{}), t.TempDir()
	writeFile(t, dir+"/authorized_keys", knownhosts.Line([]string{"restrict"}, server.HostKeys[0])+"\n")
	shell(t, "ln -s authorized_keys "+dir+"/known_hosts")
	for _, name := range []string{"authorized_keys", "known_hosts", ".bashrc"} {
		o := server.Options(t, "cp-1")
		o.KnownHosts = filepath.Join(dir, name)
		if err := host.AddKnownHosts(scan(t, o)); err == nil || !strings.Contains(err.Error(), "was not changed") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOnlyAConnectFailureOfAProxyIsConclusive(t *testing.T) {
	for said, want := range map[string]struct{ inconclusive, retried bool }{
		"channel 0: open failed: connect failed: No route to host": {false, false},
		"me@gate: Permission denied (publickey).":                  {true, false},
		"ssh: connect to host gate port 22: Connection refused":    {true, true},
		"the token has expired":                                    {true, true},
	} {
		log := filepath.Join(t.TempDir(), "log")
		config := configure(t, "ProxyCommand sh -c 'echo >>%s; echo \"%s\" >&2'\n", log, said)
		_, err := host.Connect(t.Context(), host.Options{Address: "127.0.0.9", Config: config, Timeout: 700 * time.Millisecond})
		tries, _ := os.ReadFile(log)
		e, ok := errors.AsType[*host.UnreachableError](err)
		if !ok || e.Inconclusive != want.inconclusive || (len(tries) > 1) != want.retried {
			t.Errorf("%s: %#v after %d tries", said, err, len(tries))
		}
	}
}

func TestZoneSelectsNoSettings(t *testing.T) {
	config := configure(t, "Host *prod-db\n HostName 127.0.0.9\n")
	for address, want := range map[string]string{"::%x@prod-db": "not the name of an interface", "::1%prod-db": "[::1%prod-db]:1"} {
		_, err := host.Connect(t.Context(), host.Options{Address: address, Port: 1, Config: config})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, expected %q", address, err, want)
		}
	}
}

func TestFailedLookupOfTheNodeNameIsNotFatal(t *testing.T) {
	o := hosttest.Serve(t, hosttest.Setup{}).Options(t, "cp-1")
	o.Alias, o.Config = "cp-1", configure(t, "Host cp-1\n HostName %%z\n")
	if _, err := o.Config.Lookup(t.Context(), o.Alias, "", 0); err == nil {
		t.Fatal("ssh accepts an unknown token")
	}
	connect(t, o)
}
