package main

import (
	"encoding/base64"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
	_ "unsafe" // for go:linkname

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/bundle/bundletest"
	"github.com/slipway/slipway/internal/client/host/hosttest"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// releaseKey is the variable that the linker sets in a released program.
//
//go:linkname releaseKey github.com/slipway/slipway/internal/bundle/release.key
var releaseKey string

// TestMain lets scripts run this very program as slipway. If $RELEASE_KEY holds a public key, it is a release of that key.
func TestMain(m *testing.M) {
	releaseKey = os.Getenv("RELEASE_KEY")
	testscript.Main(m, map[string]func(){"slipway": main})
}

// TestScripts runs testdata/script. Scripts find an SSH server, whose keys they may know or not, and a
// small bundle. Nothing in them gets as far as to change this machine. Scripts and their files name versions of
// Kubernetes by the variables of package versiontest, such as ${DEFAULT_VERSION}.
func TestScripts(t *testing.T) {
	server := hosttest.ServeInProcess(t, "")
	stranger, _ := hosttest.NewKey(t, t.TempDir(), "stranger", "ed25519")
	otherKey, other := hosttest.NewKey(t, t.TempDir(), "other", "ed25519")
	signing, public := hosttest.NewKey(t, t.TempDir(), "release", "ed25519")
	bundle := filepath.Join(t.TempDir(), "test.bundle")
	bundletest.Write(t, bundle, kubeversion.Default(), "one", "two")
	kubectl := filepath.Join(t.TempDir(), "kubectl.bundle")
	bundletest.WriteProgram(t, kubectl, kubeversion.Default(), "kube", fakeKubectl)
	image := filepath.Join(t.TempDir(), "app.tar")
	bundletest.WriteImageArchive(t, image, "team/app:1", "program")
	changed := filepath.Join(t.TempDir(), "known_hosts")
	line := knownhosts.Line([]string{knownhosts.Normalize("127.0.0.1:" + strconv.Itoa(server.Port))}, other)
	if err := os.WriteFile(changed, []byte(line+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	vars := map[string]string{
		"SSH_PORT": strconv.Itoa(server.Port), "SSH_KEY": server.Key, "STRANGERS_KEY": stranger, "BUNDLE": bundle, "KUBECTL_BUNDLE": kubectl,
		"BUNDLE_DIGEST": digestOf(t, bundle), "KUBECTL_DIGEST": digestOf(t, kubectl), "IMAGE": image,
		"SIGNING_KEY": signing, "SIGNING_PUBLIC": base64.StdEncoding.EncodeToString(public.Marshal()), "OTHER_KEY": otherKey,
		"KNOWN_HOSTS": hosttest.KnownHosts(t, server), "CHANGED_HOSTS": changed,
		"FINGERPRINT": ssh.FingerprintSHA256(server.HostKeys[0]), "OTHER_FINGERPRINT": ssh.FingerprintSHA256(other),
	}
	testscript.Run(t, testscript.Params{
		Dir:                "testdata/script",
		RequireUniqueNames: true,
		Setup: func(env *testscript.Env) error {
			for name, value := range vars {
				env.Setenv(name, value)
			}
			for _, v := range versiontest.Variables() {
				env.Setenv(v.Name, v.Value)
			}
			env.Setenv("XDG_CONFIG_HOME", filepath.Join(env.WorkDir, ".config"))
			return expandVersions(env.WorkDir)
		},
		Condition: condition,
		Cmds:      map[string]func(*testscript.TestScript, bool, []string){"applied": makeState, "exits": exits, "has": has},
	})
}

func digestOf(t *testing.T, path string) string {
	t.Helper()
	b, err := bundle.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	return b.Manifest().Digest
}

// expandVersions fills in the variables of package versiontest in all files below dir.
func expandVersions(dir string) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(path, []byte(versiontest.Expand(string(text))), 0o600)
	})
}

// condition knows what machine the scripts run on: [root], and [begun] where a cluster was begun or joined by hand.
func condition(name string) (bool, error) {
	switch name {
	case "root":
		return os.Geteuid() == 0, nil
	case "begun":
		_, err := os.Stat("/var/lib/slipway/cluster")
		return err == nil, nil
	}
	return false, errors.New("unknown condition " + name)
}

// fakeKubectl stands for the Kubernetes programs in a bundle. It says how it was called, and does a little of what kubectl does.
const fakeKubectl = `#!/bin/sh
echo "${0##*/} $*"
case "$1" in
config) cat "$KUBECONFIG" ;;
apply) cat ;;
diff) exit 7 ;;
wait) kill -TERM $$ ;;
esac
`

// makeState gives the cluster of a file the state directory that an apply would: applied cluster.hcl.
func makeState(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: applied FILE")
	}
	c, err := config.Read(ts.MkAbs(args[0]), config.LoadOptions{NoSSH: true})
	ts.Check(err)
	certs, err := pki.Create(c, time.Now())
	ts.Check(err)
	dir, err := statedir.Open(c.StateDir)
	ts.Check(err)
	ts.Check(errors.Join(dir.Save(certs), dir.Close()))
}

// exits runs a program and checks its exit code: exits 3 slipway plan.
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE PROGRAM ARGUMENT...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	err = ts.Exec(args[1], args[2:]...)
	got := 0
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit):
		got = exit.ExitCode()
	case err != nil:
		ts.Fatalf("%v", err)
	}
	if got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}

// has checks that a file, or the last program's stdout or stderr, holds texts just as they are written, where
// stdout and stderr take patterns.
func has(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) < 2 {
		ts.Fatalf("usage: has FILE TEXT...")
	}
	text := ts.ReadFile(args[0])
	for _, want := range args[1:] {
		if strings.Contains(text, want) == neg {
			ts.Fatalf("%s has %q: %t", args[0], want, neg)
		}
	}
}
