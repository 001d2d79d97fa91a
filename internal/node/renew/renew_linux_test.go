package renew

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
	"github.com/slipway/slipway/pki"
)

const day = 24 * time.Hour

var made = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// newControlPlane returns a machine with the certificates of a control plane, and the file in which a stand-in for
// systemctl notes its arguments.
func newControlPlane(t *testing.T) (m machine.Machine, calls string) {
	t.Helper()
	m = machine.Machine{Root: t.TempDir()}
	c := &config.Cluster{
		Name: "prod", Network: config.Network{Services: netip.MustParsePrefix("10.96.0.0/16")},
		PKI:   config.PKI{Algorithm: "ecdsa-p256", CALifetime: 3650 * day, Lifetime: 360 * day},
		Nodes: []config.Node{{Name: "cp-1", Role: config.ControlPlane, Address: netip.MustParseAddr("10.0.0.11")}},
	}
	s, err := pki.Create(c, made)
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range pki.Authorities() {
		nodetest.Write(t, m, a.Path+".crt", string(s.CA(a.Name).Cert))
		nodetest.Write(t, m, a.Path+".key", string(s.CA(a.Name).Key))
	}
	leaves := s.NodeLeaves("cp-1")
	for _, l := range pki.Leaves() {
		if pair, has := leaves[l.Name]; has && l.Path != "" {
			nodetest.Write(t, m, l.Path+".crt", string(pair.Cert))
		}
	}
	nodetest.Write(t, m, layout.EtcdKeys+"/server.crt", string(leaves[pki.EtcdServer].Cert))
	nodetest.Write(t, m, layout.EtcdKeys+"/peer.crt", string(leaves[pki.EtcdPeer].Cert))
	programs := t.TempDir()
	calls = filepath.Join(programs, "calls")
	if err := os.WriteFile(filepath.Join(programs, "systemctl"), []byte("#!/bin/sh\necho $@ >>"+calls+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", programs)
	return m, calls
}

func read(t *testing.T, m machine.Machine, path string) string {
	t.Helper()
	content, err := os.ReadFile(m.Path(path))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func runAt(t *testing.T, m machine.Machine, age time.Duration) ([]string, error) {
	return ControlPlane(t.Context(), m, Options{Lifetime: 360 * day, Now: made.Add(age)})
}

func TestControlPlaneFollowsTheClock(t *testing.T) {
	const all = 11
	m, calls := newControlPlane(t)
	restarts := 0
	for _, step := range []struct {
		what     string
		age      time.Duration
		renewed  int
		restarts bool
		fails    string
	}{
		{what: "not due", age: 239 * day},
		{what: "due", age: 241 * day, renewed: all},
		{what: "again", age: 241 * day},
		{what: "a clock before the CA", age: -day, fails: "set the clock"},
		{what: "a clock after the CA", age: 4000 * day, fails: "slipway certs extend"},
		{what: "expired, or a clock that is ahead", age: 1000 * day, renewed: all, restarts: true},
		{what: "the clock is set back", age: 242 * day, renewed: all, restarts: true},
		{what: "near the end of the CA", age: 3640 * day, renewed: all, restarts: true},
		{what: "none can last longer", age: 3649 * day},
	} {
		renewed, err := runAt(t, m, step.age)
		var outcome node.RenewalOutcome
		if err := json.Unmarshal([]byte(read(t, m, node.RenewalFile)), &outcome); err != nil {
			t.Fatal(err)
		}
		if len(renewed) != step.renewed || (err != nil) != (step.fails != "") || !strings.Contains(outcome.Error, step.fails) ||
			!slices.Equal(outcome.Renewed, renewed) || !outcome.Time.Equal(made.Add(step.age)) {
			t.Errorf("%s: renewed %v, error %v, outcome %+v", step.what, renewed, err, outcome)
		}
		if step.restarts {
			restarts++
		}
		if noted, _ := os.ReadFile(calls); strings.Count(string(noted), "try-restart") != restarts {
			t.Errorf("%s: want %d restarts of the kubelet, got %q", step.what, restarts, noted)
		}
	}
}

func TestControlPlaneFinishesAKilledRun(t *testing.T) {
	m, _ := newControlPlane(t)
	const copied = layout.EtcdKeys + "/peer.crt"
	old := read(t, m, copied)
	if _, err := runAt(t, m, 241*day); err != nil {
		t.Fatal(err)
	}
	nodetest.Write(t, m, copied, old)
	renewed, err := runAt(t, m, 241*day)
	if got := read(t, m, copied); err != nil || got == old || got != read(t, m, layout.EtcdPKI+"/peer.crt") {
		t.Errorf("etcd's copy was not replaced: renewed %v, error %v", renewed, err)
	}
}

// kubeadm's tools read the dates from these copies.
func TestControlPlaneRenewsCopiesInKubeconfigs(t *testing.T) {
	m, _ := newControlPlane(t)
	const copied = layout.Kubernetes + "/scheduler.conf"
	pair := pki.KeyPair{Cert: []byte(read(t, m, pki.SchedulerDir+"/client.crt")), Key: []byte("key")}
	old, err := pki.Kubeconfig("prod", "https://10.0.0.11:6443", []byte(read(t, m, layout.PKI+"/ca.crt")), pki.Scheduler, pair)
	if err != nil {
		t.Fatal(err)
	}
	nodetest.Write(t, m, copied, string(old))
	if _, err := runAt(t, m, 241*day); err != nil || read(t, m, copied) == string(old) {
		t.Errorf("the copy was not renewed: %v", err)
	}
}

func TestControlPlaneGoesOnAfterBadFiles(t *testing.T) {
	m, _ := newControlPlane(t)
	other, _ := newControlPlane(t)
	const foreign, damaged = layout.PKI + "/apiserver.crt", layout.PKI + "/front-proxy-client.crt"
	nodetest.Write(t, m, foreign, read(t, other, foreign))
	nodetest.Write(t, m, damaged, "?")
	renewed, err := runAt(t, m, 350*day)
	if len(renewed) != 9 || !errors.Is(err, pki.ErrOtherCA) || !strings.Contains(err.Error(), damaged) ||
		read(t, m, foreign) != read(t, other, foreign) {
		t.Errorf("renewed %v, error %v", renewed, err)
	}
}

func TestControlPlaneTakesTheLock(t *testing.T) {
	m, _ := newControlPlane(t)
	release, err := lock.Acquire(t.Context(), m)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	if _, err := runAt(t, m, day); err != nil {
		t.Errorf("with nothing due: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	m.Sink = event.Discard
	if renewed, err := ControlPlane(ctx, m, Options{Lifetime: day, Now: made, Force: true}); err == nil || len(renewed) > 0 {
		t.Errorf("renewed %v, error %v", renewed, err)
	}
}
