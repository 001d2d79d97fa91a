package components

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeflags"
)

// flagged is the command with the flags that the file sets: in the place of Slipway's own of that name, added to its list, or behind them.
func (in *Input) flagged(command []string) []string {
	set := maps.Clone(in.Cluster.Flags[command[0]])
	out := slices.Clone(command)
	for i, arg := range out {
		name, own, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		if value, there := set[name]; there && i > 0 {
			if kubeflags.IsAdditive(name) {
				value = kubeflags.MergeLists(own, value)
			}
			out[i] = "--" + name + "=" + value
			delete(set, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(set)) {
		out = append(out, "--"+name+"="+set[name])
	}
	return out
}

// refuseFlags stops flags that would take away a protection. Files are judged before; this holds whichever way the declaration came here.
func (in *Input) refuseFlags(n config.Node) error {
	if n.Role != config.ControlPlane {
		return nil
	}
	for _, program := range slices.Sorted(maps.Keys(in.Cluster.Flags)) {
		set := in.Cluster.Flags[program]
		for _, name := range slices.Sorted(maps.Keys(set)) {
			if refusal := kubeflags.Refusal(program, name, set[name]); refusal != "" {
				return fmt.Errorf("%s That is how the cluster is declared: slipway export writes its file, in which flags can be changed, and slipway apply takes it from there", refusal)
			}
		}
	}
	return nil
}
