// Package sshconfig reads the operator's OpenSSH client configuration. It asks `ssh -G`, so Host, Match and Include
// mean what they mean to the installed ssh.
package sshconfig

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
)

// FileVariable is the environment variable that names a file to read instead of ~/.ssh/config, as ssh -F does. With
// the value "none", no configuration and no default key is read. A cluster file cannot name the file, because an SSH
// configuration can run commands.
const FileVariable = "SLIPWAY_SSH_CONFIG"

// Config answers what the configuration says about hosts. The zero value reads the environment at its first use. A nil
// Config says nothing, and names no known_hosts file. It is safe for concurrent use.
type Config struct {
	once        sync.Once
	args        []string // of ssh; nil if there is no configuration to ask for
	defaultKeys bool
	local       user.User // as ssh sees the operator
	home        string    // what ~ stands for

	mu      sync.Mutex
	outline *outline                             // nil until ssh has answered once
	answers map[string]func() (*settings, error) // by [outline.class], user and port
}

// safeName matches the names that may become arguments of ssh or words of a ProxyCommand. No shell gives their
// characters a meaning, and no program takes them for options.
var safeName = regexp.MustCompile(`^[A-Za-z0-9_:][A-Za-z0-9_.:%@-]*$`)

// Lookup returns the settings for connecting to name. login and port override the configuration, unless they are ""
// and 0. It runs ssh, and thus the commands of `Match exec`, so name must not come from a cluster.
func (c *Config) Lookup(ctx context.Context, name, login string, port int) (Host, error) {
	for _, word := range []string{name, cmp.Or(login, "root")} {
		if !safeName.MatchString(word) {
			return Host{}, exit.Errorf(exit.Input, "%q cannot be an SSH host or user: expected letters, digits and _ . : - @",
				sanitize.Line(word))
		}
	}
	if strings.Contains(name, "@") { // ssh would look up what follows it
		return Host{}, exit.Errorf(exit.Input, "%q cannot be an SSH host: expected a name without @", name)
	}
	h := Host{HostName: name, User: login, Port: cmp.Or(port, 22), Methods: authMethods()}
	if c == nil {
		return h, nil
	}
	c.once.Do(c.locate)
	h.LocalUser = c.local.Username
	if c.args == nil {
		c.addDefaults(&h)
		return h, nil
	}
	s, err := c.ask(ctx, name, login, port)
	if errors.Is(err, errNoAccount) {
		c.addDefaults(&h)
		return h, nil
	}
	if err != nil {
		return h, err
	}
	return c.host(h, s)
}

// locate decides which configuration counts. ssh ignores $HOME, but the other paths of Slipway follow it. So another
// $HOME than the account's selects the file there.
func (c *Config) locate() {
	if u, err := user.Current(); err == nil { // otherwise ssh does not know the account either
		c.local = *u
	}
	c.home = cmp.Or(os.Getenv("HOME"), c.local.HomeDir)
	file, own := os.Getenv(FileVariable), filepath.Join(c.home, ".ssh", "config")
	c.defaultKeys = file != "none"
	_, noProgram := exec.LookPath("ssh")
	_, noFile := os.Stat(own)
	switch {
	case file == "none":
	case file != "":
		c.args = []string{"-G", "-T", "-F", file}
	case noProgram != nil:
	case filepath.Clean(c.home) == filepath.Clean(c.local.HomeDir):
		c.args = []string{"-G", "-T"}
	case noFile == nil:
		c.args = []string{"-G", "-T", "-F", own}
	}
}

// ask returns the answer of ssh. Hosts that the configuration cannot tell apart share one answer, because a run of ssh
// takes about 10 ms.
func (c *Config) ask(ctx context.Context, name, login string, port int) (*settings, error) {
	c.mu.Lock()
	if c.outline == nil {
		defer c.mu.Unlock()
		s, log, err := c.run(ctx, name, login, port, "-v")
		if err != nil {
			return nil, err
		}
		c.outline = readOutline(log, c.local.Username)
		c.answers = map[string]func() (*settings, error){
			fmt.Sprint(c.outline.class(name), "/", login, "/", port): func() (*settings, error) { return s, nil },
		}
		return s, nil
	}
	key := fmt.Sprint(c.outline.class(name), "/", login, "/", port)
	answer := c.answers[key]
	if answer == nil {
		answer = sync.OnceValues(func() (*settings, error) {
			s, _, err := c.run(context.WithoutCancel(ctx), name, login, port)
			return s, err
		})
		c.answers[key] = answer
	}
	c.mu.Unlock()
	return answer()
}

// runTimeout limits one run of ssh -G, which may resolve names and run the commands of `Match exec`.
const runTimeout = 2 * time.Minute

// errNoAccount says that ssh does not run, because the user ID has no passwd entry, as in many containers. Only ssh can
// tell: without cgo, os/user does not see the accounts of a directory service.
var errNoAccount = errors.New("the user ID has no account")

// run runs ssh -G, and returns its answer and what it wrote to stderr.
func (c *Config) run(ctx context.Context, name, login string, port int, flags ...string) (*settings, string, error) {
	args := append(flags, c.args...)
	if login != "" {
		args = append(args, "-l", login)
	}
	if port != 0 {
		args = append(args, "-p", strconv.Itoa(port))
	}
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	var out, log bytes.Buffer
	cmd := exec.CommandContext(ctx, "ssh", append(args, "--", name)...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &out, &log, time.Second
	if err := cmd.Run(); err != nil && (cmd.ProcessState == nil || !cmd.ProcessState.Success()) {
		if ctx.Err() != nil {
			return nil, "", fmt.Errorf("ssh -G %s: %w", name, context.Cause(ctx))
		}
		said := sanitize.Line(debugLine.ReplaceAllString(log.String(), ""))
		if strings.HasPrefix(said, "No user exists for uid") && os.Getenv(FileVariable) == "" {
			return nil, "", errNoAccount
		}
		return nil, "", exit.Errorf(exit.Input, "read the SSH configuration: ssh -G %s: %s", name,
			cmp.Or(said, err.Error())).WithRemedy("correct the configuration, or ignore it: export " + FileVariable + "=none")
	}
	return parseSettings(name, out.String()), log.String(), nil
}

var debugLine = regexp.MustCompile(`(?m)^(debug\d:|OpenSSH_).*$`)

// settings is the output of ssh -G.
type settings struct {
	name   string              // that ssh was asked about
	values map[string][]string // by keyword, in lower case
}

func parseSettings(name, output string) *settings {
	s := &settings{name: name, values: map[string][]string{}}
	for line := range strings.Lines(output) {
		keyword, value, _ := strings.Cut(strings.TrimRight(line, "\r\n"), " ")
		s.values[keyword] = append(s.values[keyword], value)
	}
	return s
}

// get returns the value of keyword, or "" if it has none.
func (s *settings) get(keyword string) string {
	if v := s.values[keyword]; len(v) > 0 {
		return v[0]
	}
	return ""
}
