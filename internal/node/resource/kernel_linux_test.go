package resource_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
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
	modprobe := `
[ "$*" = "-- br_netfilter" ] || exit 1
mkdir -p "` + m.Root + `/sys/module/br_netfilter" "` + m.Root + `/proc/sys/net/bridge"
echo 0 >"` + m.Root + `/proc/sys/net/bridge/bridge-nf-call-iptables"
echo 0 >"` + m.Root + `/proc/sys/net/bridge/bridge-nf-call-ip6tables"
`
	nodetest.FakeProgram(t, "modprobe", modprobe)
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

func trialOf(s node.State, unwanted ...node.ResourceID) node.State {
	s.Partial, s.Trial, s.Unwanted = true, true, unwanted
	return s
}

// A change of a host block's kernel settings takes effect in a trial, and lasts through a reboot only afterwards.
func TestTrialDoesNotLast(t *testing.T) {
	const sysctlConf = "/etc/sysctl.d/99-zz-slipway.conf"
	m := nodetest.New(t)
	nodetest.Write(t, m, "/proc/modules", "")
	nodetest.Write(t, m, "/sys/module/bonding/refcnt", "0")
	nodetest.Write(t, m, "/proc/sys/net/ttl", "64\n")
	ttl := func(value string) node.Resource {
		return node.Resource{Sysctl: &node.Sysctl{Key: "net.ttl", Value: value, Host: true}}
	}
	bonding := node.Resource{Module: &node.Module{Name: "bonding", Host: true}}
	atBoot := func() (lines string) {
		for _, name := range []string{sysctlConf, modulesConf} {
			if m.Exists(name) {
				_, settings, _ := strings.Cut(nodetest.Read(t, m, name), "\n")
				lines += settings
			}
		}
		return lines
	}
	for _, step := range []struct {
		name        string
		state       node.State
		unwanted    []node.ResourceID
		ttl, atBoot string
	}{
		{"added", nodetest.State(bonding, ttl("32")), nil, "32\n", "net.ttl = 32\nbonding\n"},
		{"changed", nodetest.State(bonding, ttl("1")), nil, "1\n", "net.ttl = 1\nbonding\n"},
		{"left to Slipway", nodetest.State(bonding, nodetest.Sysctl("net.ttl", "8")), nil, "8\n", "net.ttl = 8\nbonding\n"},
		{"overridden", nodetest.State(bonding, ttl("16")), nil, "16\n", "net.ttl = 16\nbonding\n"},
		{"removed", nodetest.State(), []node.ResourceID{bonding.ID(), ttl("").ID()}, "64\n", ""},
	} {
		before := atBoot()
		convergetest.Converge(t, m, trialOf(step.state, step.unwanted...))
		if got := nodetest.Read(t, m, "/proc/sys/net/ttl"); got != step.ttl || atBoot() != before {
			t.Errorf("%s: in the trial, the value is %q, and the next boot reads %q", step.name, got, atBoot())
		}
		changes, err := converge.Diff(context.Background(), m, step.state)
		if err != nil || !slices.ContainsFunc(changes, func(c node.Change) bool { return c.Host }) {
			t.Errorf("%s: a run that follows an interrupted trial would not repeat it: %+v, %v", step.name, changes, err)
		}
		convergetest.Converge(t, m, step.state)
		if got := atBoot(); got != step.atBoot {
			t.Errorf("%s: after the trial, the next boot reads %q, want %q", step.name, got, step.atBoot)
		}
	}
}

// A unit that depends on a new or removed sysctl restarts in the trial, and not again when the change is made to last.
func TestTrialRestartsOnce(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/proc/sys/vm/pages", "0\n")
	log := filepath.Join(t.TempDir(), "log")
	systemctl := `
echo "$1" >>` + log + `
printf 'Id=a.service\nLoadState=loaded\nActiveState=active\nSubState=running\nUnitFileState=enabled\n'
`
	nodetest.FakeProgram(t, "systemctl", systemctl)
	pages := node.Resource{Sysctl: &node.Sysctl{Key: "vm.pages", Value: "8", Host: true}}
	s := nodetest.State(pages, node.Resource{Unit: &node.Unit{Name: "a.service", RestartOn: []node.ResourceID{pages.ID()}}})
	without := nodetest.State(node.Resource{Unit: &node.Unit{Name: "a.service"}})
	for i, states := range [][]node.State{{trialOf(s), s}, {trialOf(without, pages.ID()), without}} {
		for _, s := range states {
			convergetest.Converge(t, m, s)
			if said, err := os.ReadFile(log); err != nil || strings.Count(string(said), "restart") != i+1 {
				t.Fatalf("systemctl was called with %q, %v; want %d restarts", said, err, i+1)
			}
		}
	}
}
