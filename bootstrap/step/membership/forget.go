package membership

import (
	"slices"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
)

// forgottenWarning is the warning about a machine that is given up.
const forgottenWarning = "forgotten as it is: should it ever start again, " +
	"it still has its kubelet and its certificate, and joins the cluster; keep it off the network, or install it anew"

func (r *Removal) forgets(name string) bool { return slices.Contains(r.Forget, name) }

// checkForget refuses names that are declared or unknown: a name is easily mistyped.
func (r *Removal) checkForget(nodes []config.Node, left []statedir.RemovedNode) error {
	for _, name := range r.Forget {
		known := slices.ContainsFunc(nodes, func(n config.Node) bool { return n.Name == name }) ||
			slices.ContainsFunc(left, func(n statedir.RemovedNode) bool { return n.Name == name })
		if r.fleet.Declares(name) {
			return exit.Errorf(exit.Input, "forget %s: it is in the file: take its block out first", name)
		}
		if !known {
			return exit.Errorf(exit.Input,
				"forget %s: no machine of that name was applied, or it is forgotten or cleaned already", name)
		}
	}
	return nil
}
