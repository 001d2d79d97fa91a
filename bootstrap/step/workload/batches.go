package workload

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
)

// Batches splits workers into the groups that may be down at once. A batch has at most max_unavailable workers, all of
// one zone. Zones follow each other in the order of their first workers. Workers without a zone count as one zone.
func Batches(c *config.Cluster, workers []*fleet.Machine) (batches [][]*fleet.Machine) {
	var zones []string
	members := map[string][]*fleet.Machine{}
	for _, m := range workers {
		zone := m.Node.Labels[corev1.LabelTopologyZone]
		if members[zone] == nil {
			zones = append(zones, zone)
		}
		members[zone] = append(members[zone], m)
	}
	for _, zone := range zones {
		batches = slices.AppendSeq(batches, slices.Chunk(members[zone], c.Upgrade.BatchSize(len(c.Workers()))))
	}
	return batches
}
