package kernel

import (
	"os"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/node/nodetest"
)

func TestKernelModules(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/proc/modules", "overlay 1 0 - Live 0x0\n")
	nodetest.Write(t, m, "/sys/module/overlay/refcnt", "0")
	k, err := Current(m)
	if err != nil {
		t.Fatal(err)
	}
	nodetest.Write(t, m, "/lib/modules/"+k.Release+"/modules.builtin", "kernel/net/bridge/bridge.ko\n")
	nodetest.Write(t, m, "/lib/modules/"+k.Release+"/modules.dep", "kernel/net/bridge/br_netfilter.ko.xz: kernel/x.ko\nkernel/drivers/net/veth.ko:\n")
	for name, want := range map[string][3]bool{ // there, built in, loadable
		"overlay": {true, false, false}, "bridge": {true, true, false}, "br-netfilter": {false, false, true}, "veth": {false, false, true}, "vxlan": {false, false, false},
	} {
		if got := [3]bool{k.Has(name), k.BuiltIn(name), k.loadable(name)}; got != want {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
	want := append(append([]string{"nf_conntrack", "nf_tables", "vxlan"}, features[7:]...), onDemand[:]...)
	if got := k.Missing()[:len(want)]; !cmp.Equal(got, want) {
		t.Errorf("missing: %v, want %v", got, want)
	}
	// A container on another's kernel has no lists: what that kernel loads on demand may well be there.
	if err := os.Remove(m.Path("/lib/modules", k.Release, "modules.dep")); err != nil {
		t.Fatal(err)
	}
	if got := k.Missing(); slices.Contains(got, "nft_masq") || !slices.Contains(got, "veth") {
		t.Errorf("missing without lists: %v", got)
	}
}

func TestKernelOptions(t *testing.T) {
	const option = "CONFIG_NF_TABLES_BRIDGE"
	for config, missing := range map[string]bool{"": false, "#\n" + option + "=m\n": false, "#\n# " + option + " is not set\n": true} {
		m := nodetest.New(t)
		nodetest.Write(t, m, "/proc/modules", "")
		k, err := Current(m)
		if err != nil {
			t.Fatal(err)
		}
		if config != "" {
			nodetest.Write(t, m, "/boot/config-"+k.Release, config)
		}
		if got := k.Missing(); slices.Contains(got, option) != missing {
			t.Errorf("with the configuration %q, these are missing: %v", config, got)
		}
	}
}
