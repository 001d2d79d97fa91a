package membership

import (
	"slices"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
)

// forgotten is the warning about a machine that is given up.
const forgotten = "forgotten as it is: should it ever start again, it still has its kubelet and its certificate, and joins the cluster; keep it off the network, or install it anew"

// forgetError is a name given with --forget that cannot be forgotten.
type forgetError struct{ name, why string }

func (e *forgetError) Error() string { return "forget " + e.name + ": " + e.why }

// ExitCode is for exit.Code.
func (*forgetError) ExitCode() int { return exit.Input }

func (r *Removal) forgets(name string) bool { return slices.Contains(r.Forget, name) }

// checkForget refuses names that are declared or unknown: a name is easily mistyped.
func (r *Removal) checkForget(nodes []config.Node, left []statedir.Left) error {
	for _, name := range r.Forget {
		known := slices.ContainsFunc(nodes, func(n config.Node) bool { return n.Name == name }) ||
			slices.ContainsFunc(left, func(n statedir.Left) bool { return n.Name == name })
		if r.Declares(name) {
			return &forgetError{name, "it is in the file: take its block out first"}
		}
		if !known {
			return &forgetError{name, "no machine of that name was applied, or it is forgotten or cleaned already"}
		}
	}
	return nil
}
