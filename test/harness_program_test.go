//go:build lab || torture || bench || vm

package test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// The program must not read the SSH configuration of whoever runs the tests, or ask on their terminal.
func init() {
	for name, value := range map[string]string{"SLIPWAY_SSH_CONFIG": "none", "SSH_ASKPASS_REQUIRE": "force", "SSH_ASKPASS": ""} {
		if err := os.Setenv(name, value); err != nil {
			panic(err)
		}
	}
}

// cluster is a cluster on machines, a lab's or Vagrant's, with its file.
type cluster struct {
	t      *testing.T
	name   string // of the cluster and, where it has one, of its lab
	net    string // first three octets of the machines' subnet
	dir    string // holds cluster.hcl, its state and the lab's folder
	root   string // of the source tree
	binary string

	labFlags []string // more flags for lab up
}

// bundle is the file from which machines are installed.
func (c *cluster) bundle() string { return bundlePath(c.root, kubernetesVersion()) }

func bundlePath(root, kubernetes string) string {
	return filepath.Join(root, "build", "slipway-"+kubernetes+"-amd64.bundle")
}

// sourceTree is the root of the source tree, above this folder.
func sourceTree(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// result is what one run of the program gave.
type result struct {
	stdout, stderr string
	code           int
	took           time.Duration
}

// run runs the program to its end, whatever its exit code. With -v, it says where a slow command has spent its time.
func (c *cluster) run(args ...string) result {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Minute)
	defer cancel()
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(ctx, c.binary, agreeing(args)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.dir, &out, &errs
	checkSteps := c.recordSteps(cmd)
	start := time.Now()
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		c.t.Fatalf("slipway %s: %v", strings.Join(args, " "), err)
	}
	took := time.Since(start)
	if slow := checkSteps(); testing.Verbose() && took >= 10*time.Second {
		fmt.Printf("    %.0f s: slipway %.60s %q\n", took.Seconds(), strings.Join(args, " "), slow)
	}
	return result{out.String(), errs.String(), cmd.ProcessState.ExitCode(), took}
}

// agreeing lets apply go on without asking, unless args say otherwise.
func agreeing(args []string) []string {
	if args[0] != "apply" || slices.ContainsFunc(args, func(a string) bool { return strings.HasPrefix(a, "--yes") }) {
		return args
	}
	return slices.Concat(args, []string{"--yes"})
}

// must runs the program and stops the test unless it succeeds. It returns stdout.
func (c *cluster) must(args ...string) string {
	c.t.Helper()
	r := c.run(args...)
	if r.code != 0 {
		c.t.Fatalf("slipway %s: exit %d\n%s%s", strings.Join(args, " "), r.code, r.stdout, r.stderr)
	}
	return r.stdout
}

// want runs the program, wants that exit code, and returns both streams.
func (c *cluster) want(code int, args ...string) string {
	c.t.Helper()
	r := c.run(args...)
	if r.code != code {
		c.t.Fatalf("slipway %s: exit %d, want %d\n%s%s", strings.Join(args, " "), r.code, code, r.stdout, r.stderr)
	}
	return r.stdout + r.stderr
}

// says wants an exit code, and that both streams together say all of parts.
func (c *cluster) says(r result, code int, parts ...string) {
	c.t.Helper()
	text := strings.Join(strings.Fields(r.stdout+r.stderr), " ") // however it was wrapped
	missing := slices.DeleteFunc(parts, func(p string) bool { return strings.Contains(text, p) })
	if r.code != code || len(missing) > 0 {
		c.t.Fatalf("exit %d, want %d; not said: %q\n%s%s", r.code, code, missing, r.stdout, r.stderr)
	}
}

// part makes do a subtest. What fails in it ends do alone. It prints the name, also without -v, since a part can take minutes.
func (c *cluster) part(name string, do func(t *testing.T)) bool {
	whole := c.t
	whole.Helper()
	defer func() { c.t = whole }()
	fmt.Printf("%s  %s: %s\n", time.Now().Format(time.TimeOnly), whole.Name(), name)
	return whole.Run(name, func(t *testing.T) { c.t = t; do(t) })
}

// step is a part without which the next cannot begin: if it fails, the test ends.
func (c *cluster) step(name string, do func(t *testing.T)) {
	c.t.Helper()
	if !c.part(name, do) {
		c.t.FailNow()
	}
}

// decode reads the one document that the program has printed.
func (r result) decode(t *testing.T, into any) {
	t.Helper()
	if err := json.Unmarshal([]byte(r.stdout), into); err != nil {
		t.Fatalf("%v\n%s%s", err, r.stdout, r.stderr)
	}
}

// decode runs the program, which must succeed, and reads the one document that it prints.
func (c *cluster) decode(into any, args ...string) {
	c.t.Helper()
	result{stdout: c.must(args...)}.decode(c.t, into)
}

// eventually polls until do succeeds.
func eventually(t *testing.T, within time.Duration, what string, do func() error) time.Duration {
	t.Helper()
	start := time.Now()
	for {
		err := do()
		if err == nil {
			return time.Since(start)
		}
		if time.Since(start) > within {
			t.Fatalf("%s: not within %s: %v", what, within, err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
