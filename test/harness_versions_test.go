//go:build lab || torture || bench || vm

package test

import (
	"cmp"
	"os"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

// The versions of Kubernetes that tests use. make bundle builds the default one, and make bundles builds all of them.
var (
	maintainedVersions = kubeversion.Known().Maintained().Newest() // oldest first
	oldestVersion      = maintainedVersions[0]
	previousVersion    = maintainedVersions[len(maintainedVersions)-2] // the minor version before the default
	defaultVersion     = kubeversion.Default()
)

// kubernetesVersion returns the version for the next cluster file: that of the variable KUBERNETES, or the default.
func kubernetesVersion() string { return cmp.Or(os.Getenv("KUBERNETES"), defaultVersion) }
