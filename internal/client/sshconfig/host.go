package sshconfig

import (
	"cmp"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/slipway/slipway/internal/base/exit"
)

// Host holds the settings for one host, with paths and tokens expanded. It has no field for StrictHostKeyChecking,
// ForwardAgent, forwardings or commands: Slipway ignores those.
type Host struct {
	HostName  string
	Port      int
	User      string // "" if nobody has named one
	LocalUser string // the operator's login name, which ssh uses then

	IdentityFiles    []string // they need not exist
	CertificateFiles []string
	IdentitiesOnly   bool
	IdentityAgent    string   // path of a socket; "" for $SSH_AUTH_SOCK; "none" for no agent
	Methods          []string // of authentication, in order
	BatchMode        bool     // ask no questions

	KnownHosts   []string // the user's files, and then the system's; new keys belong in the first
	HostKeyAlias string

	Jumps        []Jump // first to last
	proxyCommand string
	name         string // that was looked up
}

// Jump is one element of ProxyJump. User and Port may be zero.
type Jump struct {
	Name, User string
	Port       int
}

// authMethods returns the methods of authentication that Slipway has, in OpenSSH's order.
func authMethods() []string { return []string{"publickey", "keyboard-interactive", "password"} }

// addDefaults adds the files that OpenSSH uses without a configuration.
func (c *Config) addDefaults(h *Host) {
	h.KnownHosts = []string{filepath.Join(c.home, ".ssh", "known_hosts")}
	if c.defaultKeys {
		h.KnownHosts = append(h.KnownHosts, "/etc/ssh/ssh_known_hosts")
		for _, name := range []string{"id_rsa", "id_ecdsa", "id_ed25519"} {
			h.IdentityFiles = append(h.IdentityFiles, filepath.Join(c.home, ".ssh", name))
		}
	}
}

// host completes h by s, which may be the answer for another host of the same class.
func (c *Config) host(h Host, s *settings) (_ Host, err error) {
	h.name = h.HostName
	if name := s.get("hostname"); name != s.name {
		h.HostName = name
	}
	if h.Port, err = strconv.Atoi(s.get("port")); err != nil {
		return h, fmt.Errorf("ssh -G %s names no port: expected the ssh of OpenSSH 6.8 or later", h.name)
	}
	// ssh prints the operator's login name if no user is configured.
	if user := s.get("user"); user != c.local.Username || c.outline.namesLocalUser(h.name, h.HostName) {
		h.User = user
	}
	h.HostKeyAlias = s.get("hostkeyalias")
	h.IdentitiesOnly, h.BatchMode = s.get("identitiesonly") == "yes", s.get("batchmode") == "yes"
	h.Methods = enabledMethods(s)
	h.IdentityFiles = c.expandPaths(h, s.values["identityfile"])
	h.CertificateFiles = c.expandPaths(h, s.values["certificatefile"])
	switch agent := s.get("identityagent"); {
	case strings.HasPrefix(agent, "$"):
		h.IdentityAgent = cmp.Or(os.Getenv(agent[1:]), "none")
	case agent != "SSH_AUTH_SOCK":
		h.IdentityAgent = c.rehome(agent)
	}
	if h.KnownHosts = c.splitPaths(s.get("userknownhostsfile")); len(h.KnownHosts) == 0 {
		h.KnownHosts = []string{filepath.Join(c.home, ".ssh", "known_hosts")} // keys are checked all the same
	}
	h.KnownHosts = append(h.KnownHosts, c.splitPaths(s.get("globalknownhostsfile"))...)
	if command := s.get("proxycommand"); command != "none" {
		h.proxyCommand = command
	}
	h.Jumps, err = parseJumps(s.get("proxyjump"))
	return h, err
}

func enabledMethods(s *settings) []string {
	methods := authMethods()
	if preferred := s.get("preferredauthentications"); preferred != "" {
		methods = strings.Split(preferred, ",")
	}
	switches := map[string]string{"publickey": "pubkeyauthentication", "password": "passwordauthentication",
		"keyboard-interactive": "kbdinteractiveauthentication"}
	return slices.DeleteFunc(methods, func(m string) bool {
		return switches[m] == "" || s.get(switches[m]) == "no" || s.get(switches[m]) == "false"
	})
}

// ProxyCommand returns the shell command whose standard streams lead to the host, or "" if there is none. login is the
// user who logs in there.
func (h Host) ProxyCommand(login string) string {
	return strings.NewReplacer(h.tokens(login)...).Replace(h.proxyCommand)
}

// tokens returns the tokens of ssh_config(5) that describe the host, each followed by its value.
func (h Host) tokens(login string) []string {
	return []string{"%%", "%", "%h", h.HostName, "%n", h.name, "%p", strconv.Itoa(h.Port), "%r", login,
		"%k", cmp.Or(h.HostKeyAlias, h.name)}
}

var variable = regexp.MustCompile(`\$\{\w+\}`)

// expandPaths expands ~, tokens and ${VARIABLES}, which ssh -G leaves in the paths of keys.
func (c *Config) expandPaths(h Host, paths []string) (out []string) {
	machine, _ := os.Hostname() // without it, a path with %l names no file
	short, _, _ := strings.Cut(machine, ".")
	tokens := strings.NewReplacer(append(h.tokens(cmp.Or(h.User, h.LocalUser)),
		"%d", c.home, "%u", c.local.Username, "%i", c.local.Uid, "%l", machine, "%L", short)...)
	for _, path := range paths {
		if path != "none" {
			out = append(out, c.rehome(tokens.Replace(variable.ReplaceAllStringFunc(path, os.ExpandEnv))))
		}
	}
	return out
}

var nextPath = regexp.MustCompile(` ([/~])`)

// splitPaths splits a list of files, which ssh -G prints without quotes. It drops those that stand for no file.
func (c *Config) splitPaths(list string) (out []string) {
	for path := range strings.SplitSeq(nextPath.ReplaceAllString(list, "\n$1"), "\n") {
		if path != "" && path != "none" && path != os.DevNull {
			out = append(out, c.rehome(path))
		}
	}
	return out
}

// rehome expands ~, and moves the paths in the account's ~/.ssh to $HOME.
func (c *Config) rehome(path string) string {
	if rest, ok := strings.CutPrefix(path, "~/"); ok {
		return filepath.Join(c.home, rest)
	}
	if rest, ok := strings.CutPrefix(path, filepath.Join(c.local.HomeDir, ".ssh")+"/"); ok {
		return filepath.Join(c.home, ".ssh", rest)
	}
	return path
}

// parseJumps parses the value of ProxyJump: a list of [ssh://][user@]host[:port].
func parseJumps(list string) (jumps []Jump, _ error) {
	if list == "" || list == "none" {
		return nil, nil
	}
	for text := range strings.SplitSeq(list, ",") {
		var j Jump
		address := strings.TrimPrefix(text, "ssh://")
		if at := strings.LastIndex(address, "@"); at >= 0 {
			j.User, address = address[:at], address[at+1:]
		}
		u := url.URL{Host: address}
		j.Name = u.Hostname()
		var err error
		if j.Port, err = strconv.Atoi(cmp.Or(u.Port(), "0")); err != nil || j.Name == "" {
			return nil, exit.Errorf(exit.Input, "ProxyJump %s: expected [user@]host[:port]", text)
		}
		jumps = append(jumps, j)
	}
	return jumps, nil
}
