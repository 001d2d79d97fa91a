package components

import (
	"testing"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// TestAddedImagesAreWherePodsRun: a load balancer has no use for the user's images.
func TestAddedImagesAreWherePodsRun(t *testing.T) {
	in := load(t, "balancer-nodes")
	in.Payload.Images["example.com/app:1"] = node.Image{Ref: "example.com/app:1"}
	in.Payload.Added = []string{"example.com/app:1"}
	for _, n := range in.Cluster.Nodes {
		if _, has := in.state(t, n.Name)["image example.com/app:1"]; has != (n.Role != config.LoadBalancer) {
			t.Errorf("%s has the image: %t", n.Name, has)
		}
	}
}
