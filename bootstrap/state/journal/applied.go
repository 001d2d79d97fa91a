// Package journal defines the files in which the state directory records what was applied and which operation is
// unfinished. Its Guard functions refuse changes that conflict with those records.
package journal

import (
	"cmp"
	"context"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// AppliedFile is the file in the state directory that holds [Applied].
const AppliedFile = "applied"

// Applied holds the settings of the last apply that later applies must compare with: the version, and the network
// settings that cannot change.
type Applied struct {
	Kubernetes string `json:"kubernetes"`
	Pods       string `json:"pods"`
	Services   string `json:"services"`
	DNS        string `json:"dns"`
	Plugin     string `json:"plugin,omitempty"` // "" means flannel; may be UnknownPlugin
	NoProxy    bool   `json:"noProxy,omitempty"`
}

// AppliedFrom returns the values that [Applied] has after c is applied.
func AppliedFrom(c *config.Cluster) Applied {
	n := c.Network
	return Applied{
		Kubernetes: c.Kubernetes, Pods: cmp.Or(n.PodRange(), config.None), Services: config.CommaList(n.ServiceRanges()), DNS: n.DNS,
		Plugin: n.Plugin, NoProxy: !n.HasProxy(),
	}
}

// DescribeVersionDrift returns a sentence if the cluster runs another Kubernetes version than this state directory last applied,
// and otherwise "". The next apply would silently revert that version. The result is always "" on a node of the
// cluster, where nothing is applied.
func DescribeVersionDrift(ctx context.Context, f *fleet.Fleet, api *kube.Client) (string, error) {
	var was Applied
	if found, err := f.Dir.Get(AppliedFile, &was); err != nil || !found || f.LocalNode != "" {
		return "", err
	}
	runs, err := api.Version(ctx)
	if err != nil || runs == was.Kubernetes {
		return "", err
	}
	return fmt.Sprintf("the cluster runs Kubernetes %s by now, and %s was applied from here", runs, was.Kubernetes), nil
}

// StaleStateRemedy returns the remedy for a state directory that no longer matches the cluster: move it aside, and let slipway
// plan rebuild it.
func StaleStateRemedy(f *fleet.Fleet) string {
	return "if the cluster serves as it should, move " + f.Cluster.StateDir +
		" aside: slipway plan reads back from the cluster what it needs"
}

// ServedFile is the file in the state directory that holds the time at which the cluster was last healthy after an
// apply.
const ServedFile = "served"

// MembersFile is the file in the state directory that holds a [components.EtcdEntry] for each etcd member that joined
// after the cluster was made, by name.
const MembersFile = "etcd"
