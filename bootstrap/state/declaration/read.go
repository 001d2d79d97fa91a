package declaration

import (
	"github.com/slipway/slipway/internal/config"
)

// CompleteAs checks and completes a cluster that the program itself put together, as this machine's own. Errors call it by that name. It
// saves nothing.
func CompleteAs(name string, c *config.Cluster, bundle string) (*config.Cluster, error) {
	return config.Complete(name, c, config.LoadOptions{Growing: true, StateDir: StateDir, Bundle: bundle})
}

// ReadStored reads a declaration as this machine's own cluster. where names the place that it comes from, for errors. Others may have changed
// it there: it is data, and can name no files.
func ReadStored(where string, text []byte, bundle string) (*config.Cluster, error) {
	return config.ReadStored("the declaration in "+where, text, config.LoadOptions{Growing: true, StateDir: StateDir, Bundle: bundle})
}

// ReadPast is ReadStored for a declaration whose version of Kubernetes may no longer be supported: it reads it as one of the given version.
func ReadPast(where string, text []byte, kubernetes string) (*config.Cluster, error) {
	return config.ReadStored("the declaration in "+where, text, config.LoadOptions{Growing: true, StateDir: StateDir, Kubernetes: kubernetes, AllowUnsupported: true})
}
