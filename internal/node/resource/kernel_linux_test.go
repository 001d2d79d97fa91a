package resource_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// modulesConf has modules loaded on boot.
const modulesConf = "/etc/modules-load.d/slipway.conf"

// TestAParameterComesWithItsModule: on a stock kernel the bridge's parameters are not there before br_netfilter is
// loaded. A first plan must show them, and a first converge set them.
func TestAParameterComesWithItsModule(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/proc/modules", "overlay 1 0 - Live 0x0\n")
	bin := t.TempDir()
	modprobe := `#!/bin/sh
[ "$*" = "-- br_netfilter" ] || exit 1
mkdir -p "` + m.Root + `/sys/module/br_netfilter" "` + m.Root + `/proc/sys/net/bridge"
echo 0 >"` + m.Root + `/proc/sys/net/bridge/bridge-nf-call-iptables"
echo 0 >"` + m.Root + `/proc/sys/net/bridge/bridge-nf-call-ip6tables"
`
	if err := os.WriteFile(filepath.Join(bin, "modprobe"), []byte(modprobe), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	optional := nodetest.Sysctl("net.bridge.bridge-nf-call-ip6tables", "1")
	optional.Sysctl.Optional = true
	s := nodetest.State(node.Resource{Module: &node.Module{Name: "br_netfilter"}}, nodetest.Sysctl("net.bridge.bridge-nf-call-iptables", "1"), optional)

	changes, err := converge.Diff(context.Background(), m, s)
	if err != nil || len(changes) != 2 || changes[1].ID != "sysctl net.bridge.bridge-nf-call-iptables" {
		t.Fatalf("before: %+v, %v", changes, err)
	}
	convergetest.Converge(t, m, s)
	if got := nodetest.Read(t, m, "/proc/sys/net/bridge/bridge-nf-call-iptables"); got != "1\n" {
		t.Errorf("set to %q", got)
	}
	if changes, err := converge.Diff(context.Background(), m, s); err != nil || len(changes) > 0 {
		t.Errorf("after: %+v, %v", changes, err)
	}
	// The next boot loads it again; where that was lost, it is a change to make.
	if got := nodetest.Read(t, m, modulesConf); !strings.Contains(got, "\nbr_netfilter\n") {
		t.Errorf("%s: %q", modulesConf, got)
	}
	nodetest.Write(t, m, modulesConf, "")
	if changes, err := converge.Diff(context.Background(), m, s); err != nil || len(changes) != 1 || changes[0].Reason != "not loaded on boot" {
		t.Errorf("without its line: %+v, %v", changes, err)
	}
}

// TestAParameterThatNoModuleBrings is an error still, once the modules are there.
func TestAParameterThatNoModuleBrings(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/proc/modules", "")
	nodetest.Write(t, m, "/sys/module/br_netfilter/refcnt", "0")
	s := nodetest.State(node.Resource{Module: &node.Module{Name: "br_netfilter"}}, nodetest.Sysctl("net.none", "1"))
	if err := converge.Converge(context.Background(), m, s); err == nil {
		t.Error("a parameter that is not there was set")
	}
}

// The kernel settings of a host block take effect in a trial, and last through a reboot only afterwards.
func TestTrialDoesNotLast(t *testing.T) {
	const sysctlConf = "/etc/sysctl.d/99-zz-slipway.conf"
	m := nodetest.New(t)
	nodetest.Write(t, m, "/proc/modules", "")
	nodetest.Write(t, m, "/sys/module/bonding/refcnt", "0")
	nodetest.Write(t, m, modulesConf, "")
	nodetest.Write(t, m, "/proc/sys/net/ttl", "64\n")
	ttl := func(value string) node.Resource {
		return node.Resource{Sysctl: &node.Sysctl{Key: "net.ttl", Value: value, Host: true}}
	}
	convergetest.Converge(t, m, nodetest.State(ttl("32")))
	atBoot := func() string { return nodetest.Read(t, m, sysctlConf) + nodetest.Read(t, m, modulesConf) }
	before := atBoot()

	s := nodetest.State(node.Resource{Module: &node.Module{Name: "bonding", Host: true}}, ttl("1"))
	trial := s
	trial.Partial, trial.Trial = true, true
	convergetest.Converge(t, m, trial)
	if got := nodetest.Read(t, m, "/proc/sys/net/ttl"); got != "1\n" || atBoot() != before {
		t.Errorf("in the trial, the value is %q, and the next boot reads %q", got, atBoot())
	}
	convergetest.Converge(t, m, s)
	if got := atBoot(); !strings.Contains(got, "net.ttl = 1\n") || !strings.Contains(got, "bonding\n") {
		t.Errorf("after the trial, the next boot reads %q", got)
	}
}

// A unit that depends on a sysctl restarts in the trial, and not again when the value is made to last.
func TestTrialRestartsOnce(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/proc/sys/vm/pages", "0\n")
	bin := t.TempDir()
	log := filepath.Join(bin, "log")
	systemctl := `#!/bin/sh
echo "$1" >>` + log + `
printf 'Id=a.service\nLoadState=loaded\nActiveState=active\nSubState=running\nUnitFileState=enabled\n'
`
	if err := os.WriteFile(filepath.Join(bin, "systemctl"), []byte(systemctl), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	pages := node.Resource{Sysctl: &node.Sysctl{Key: "vm.pages", Value: "8", Host: true}}
	s := nodetest.State(pages, node.Resource{Unit: &node.Unit{Name: "a.service", RestartOn: []node.ResourceID{pages.ID()}}})
	trial := s
	trial.Partial, trial.Trial = true, true
	convergetest.Converge(t, m, trial)
	convergetest.Converge(t, m, s)
	if said, err := os.ReadFile(log); err != nil || strings.Count(string(said), "restart") != 1 {
		t.Errorf("systemctl was called with %q, %v; want one restart", said, err)
	}
}
