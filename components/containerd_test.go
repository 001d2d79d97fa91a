package components

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
)

func TestDropInsThatContradict(t *testing.T) {
	const runtime = "[plugins.'io.containerd.cri.v1.runtime'.containerd"
	removal := node.Change{ID: node.KindFile.ID(layout.ContainerdConf), Before: "version = 4\n[debug]\nlevel = 'debug'"}
	for dropIn, want := range map[string]string{
		"version = 4\n" + runtime + "]\ndefault_runtime_name = 'nvidia'\n" + runtime + ".runtimes.nvidia]\nruntime_type = 'x'": "",
		runtime + ".runtimes.runc.options]\nBinaryName = '/usr/sbin/runc'\nSystemdCgroup = true":                               "overrides BinaryName of",
		"[":                        "is no TOML",
		"[debug]\nlevel = 'debug'": "overrides level of",
		"[debug]\nlevel = 'warn'":  "",
	} {
		in := load(t, "vip")
		facts := in.Facts["w-1"]
		facts.RuntimeDropIns = map[string][]byte{"/etc/containerd/conf.d/99-nvidia.toml": []byte(dropIn)}
		in.Facts["w-1"] = facts
		got, err := in.OverriddenRuntimeSettings(in.declared(t, "w-1"), []node.Change{removal})
		if err != nil || (len(got) == 0) != (want == "") || !strings.Contains(strings.Join(got, ""), want) {
			t.Errorf("%s: got %q, %v; want %q", dropIn, got, err, want)
		}
	}
}
