package declaration

import (
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
)

// CompleteAs is like [Complete], with name as the file name in errors and bundle as the path of the bundle. The result
// has [StateDir] as its state directory. Nothing is saved.
func CompleteAs(name string, c *config.Cluster, bundle string) (*config.Cluster, error) {
	return config.Complete(name, c, config.LoadOptions{Growing: true, StateDir: StateDir, Bundle: bundle})
}

// ReadStored parses the text of a declaration, with bundle as the path of its bundle. where names the text's source in
// errors. The text is untrusted, so it cannot call functions or name files.
func ReadStored(where string, text []byte, bundle string) (*config.Cluster, error) {
	return config.ReadStored("the declaration in "+where, text,
		config.LoadOptions{Growing: true, StateDir: StateDir, Bundle: bundle})
}

// ReadStoredAsVersion is like [ReadStored], but replaces the declaration's Kubernetes version, which may no longer be supported,
// by the given one.
func ReadStoredAsVersion(where string, text []byte, kubernetes string) (*config.Cluster, error) {
	return config.ReadStored("the declaration in "+where, text,
		config.LoadOptions{Growing: true, StateDir: StateDir, Kubernetes: kubernetes, AllowUnsupported: true})
}

// Complete validates a cluster that the program has modified, and returns a copy with defaults filled in.
func Complete(c *config.Cluster) (*config.Cluster, error) {
	return CompleteAs(fleet.FlagsFileName, c, c.Bundle)
}
