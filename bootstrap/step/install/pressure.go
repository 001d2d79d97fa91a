package install

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
)

// pressureDelay is how long a restarted kubelet may take to report pressure. Its first measurement often fails. The
// second follows after 10 seconds, and the node's status after 10 more.
const pressureDelay = 23 * time.Second

// changesEviction reports whether changes alter the kubelet's eviction thresholds or reservations.
func changesEviction(changes []node.Change) bool {
	type limits struct{ EvictionHard, EvictionSoft, SystemReserved, KubeReserved map[string]any }
	return slices.ContainsFunc(changes, func(c node.Change) bool {
		var before, after limits
		return c.ID == node.KindFile.ID(layout.KubeletConfig) && (yaml.Unmarshal([]byte(c.Before), &before) != nil ||
			yaml.Unmarshal([]byte(c.After), &after) != nil || !reflect.DeepEqual(before, after))
	})
}

// noNewPressure returns the condition that the node has no pressure that it did not have before its change. It is not met
// during the first [pressureDelay].
func (g *HealthGate) noNewPressure() wait.Condition {
	name, start := g.machine.Node.Name, time.Now()
	return wait.Condition{Name: "its kubelet evicts no pods", Node: name,
		Test: withAPI(g.fleet, func(ctx context.Context, c *kube.Client) error {
			now, err := c.Pressures(ctx, name)
			if err != nil {
				return err
			}
			for _, pressure := range now {
				if !slices.Contains(g.pressures, pressure) {
					return fmt.Errorf("with the new thresholds and reservations, the node has %s", pressure)
				}
			}
			if time.Since(start) < pressureDelay {
				return errors.New("the kubelet has not measured the node yet")
			}
			return nil
		})}
}
