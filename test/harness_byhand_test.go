//go:build lab || torture

package test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// bring puts program, bundle and a node's file into /opt of machines, as people bring them on a stick.
func (c *cluster) bring(machines ...string) {
	c.t.Helper()
	bundle := c.bundle()
	file := fmt.Sprintf(`cluster "byhand" {
  kubernetes = %q
  endpoint   = "%s.100:6443"
}
load_balancer "vip" {}
# The machines share one disk, so each sees the whole of what all use.
kubelet {
  eviction_hard = { "memory.available" = "100Mi", "nodefs.available" = "2%%", "imagefs.available" = "2%%" }
  image_gc_high_threshold_percent = 98
  image_gc_low_threshold_percent  = 97
}
node "cp-1" {
  role    = "control-plane"
  address = "%s.11"
}
`, kubernetesVersion(), c.net, c.net)
	for _, m := range machines {
		opt := c.inside(m, "opt")
		for from, to := range map[string]string{c.binary: "slipway", bundle: "slipway.bundle"} {
			if err := copyFile(from, filepath.Join(opt, to)); err != nil {
				c.t.Fatal(err)
			}
		}
		if err := os.WriteFile(filepath.Join(opt, "node.hcl"), []byte(file), 0o600); err != nil {
			c.t.Fatal(err)
		}
	}
	c.put("", 0o600, machines...)
}

// put puts a token into /opt/token of machines.
func (c *cluster) put(token string, mode os.FileMode, machines ...string) {
	c.t.Helper()
	for _, m := range machines {
		path := c.inside(m, "opt/token")
		if err := os.WriteFile(path, []byte(token+"\n"), mode); err != nil {
			c.t.Fatal(err)
		}
		if err := os.Chmod(path, mode); err != nil {
			c.t.Fatal(err)
		}
	}
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o755)
	if err != nil {
		return err
	}
	if _, err := io.Copy(out, in); err != nil {
		return err
	}
	return out.Close()
}

// by runs slipway on the machine itself, wants that exit code and those words, and returns what it printed.
func (c *cluster) by(machine string, code int, words, arguments string) string {
	c.t.Helper()
	script := fmt.Sprintf("cd /opt; ./slipway %s </dev/null 2>&1; echo exit $?", arguments)
	out := c.exec(machine, "bash", "-c", script)
	if !strings.HasSuffix(out, fmt.Sprintf("exit %d\n", code)) || !strings.Contains(out, words) {
		c.t.Fatalf("on %s: slipway %s: want exit %d and %q, got\n%s", machine, arguments, code, words, out)
	}
	return out
}

// ticket is what slipway token create --print-join-command prints, put into files of machines; join is the rest of the command.
func (c *cluster) ticket(machines ...string) (join string) {
	c.t.Helper()
	printed := c.parseJoin(c.by("cp-1", 0, "--certificate-key", "token create --print-join-command --control-plane"))
	for _, m := range machines {
		c.putFile(m, "token", printed.token)
		c.putFile(m, "key", printed.key)
	}
	return printed.withoutHash() + printed.hash
}

// printedJoin is a join command that slipway has printed. The key is "" for a worker.
type printedJoin struct{ text, endpoint, hash, token, key string }

var joinCommand = regexp.MustCompile(`(?m)^slipway join '?([^\s']+)'? --ca-hash (\S+) .*<<EOF\n(\S+)\n(?:(\S+)\n)??EOF$`)

// parseJoin returns the first join command in out.
func (c *cluster) parseJoin(out string) printedJoin {
	c.t.Helper()
	m := joinCommand.FindStringSubmatch(out)
	if m == nil {
		c.t.Fatalf("no join command in:\n%s", out)
	}
	return printedJoin{m[0], m[1], m[2], m[3], m[4]}
}

// withoutHash returns the arguments of a join that reads /opt/token. The caller appends the hash.
func (p printedJoin) withoutHash() string {
	return "join " + p.endpoint + " --bundle /opt/slipway.bundle --token-file /opt/token --ca-hash "
}

func (c *cluster) putFile(machine, name, text string) {
	c.t.Helper()
	path := c.inside(machine, "opt/"+name)
	if err := os.WriteFile(path, []byte(text+"\n"), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

const keyed = " --control-plane --certificate-key-file /opt/key"

// said runs slipway on the machine and returns what it printed and its exit code.
func (c *cluster) said(machine, arguments string) string {
	r := c.runOn(machine, "bash", "-c", "cd /opt; ./slipway "+arguments+" </dev/null 2>&1; echo exit $?")
	return r.stdout + r.stderr
}

// answers waits until the API answers at the endpoint, asked from a machine, and tells how long that took.
func (c *cluster) answers(machine string, within time.Duration) time.Duration {
	c.t.Helper()
	return eventually(c.t, within, "the API at the endpoint", func() error {
		out := c.exec(machine, "bash", "-c", "curl -sk --max-time 3 https://"+c.net+".100:6443/readyz || true")
		if out != "ok" {
			return fmt.Errorf("it says %q", out)
		}
		return nil
	})
}

// killedAfter runs slipway on the machine, kills it with SIGKILL, and returns what it has printed.
func (c *cluster) killedAfter(machine string, after time.Duration, arguments string) (log string) {
	c.t.Helper()
	const script = "cd /opt; timeout -s KILL %.3f ./slipway %s </dev/null >killed.log 2>&1; cat killed.log; rm killed.log"
	log = c.exec(machine, "bash", "-c", fmt.Sprintf(script, after.Seconds(), arguments))
	c.t.Logf("%s: killed after %.1f s", machine, after.Seconds())
	return log
}

// killedWhen runs slipway on a machine, and kills it once its output matches the regular expression.
func (c *cluster) killedWhen(machine, pattern, arguments string) {
	c.t.Helper()
	const script = `cd /opt; : >killed.log; ./slipway %s </dev/null >killed.log 2>&1 &
		until grep -qE '%s' killed.log; do kill -0 $! || { cat killed.log; exit 1; }; sleep 0.05; done
		kill -KILL $! && rm killed.log`
	c.exec(machine, "bash", "-c", fmt.Sprintf(script, arguments, pattern))
}

// appendFile puts more text behind a file in /opt of a machine.
func (c *cluster) appendFile(machine, name, text string) {
	c.t.Helper()
	path := c.inside(machine, "opt/"+name)
	before, err := os.ReadFile(path)
	if err != nil {
		c.t.Fatal(err)
	}
	if err := os.WriteFile(path, append(before, text...), 0o600); err != nil {
		c.t.Fatal(err)
	}
}
