package check

import (
	"slices"
	"time"
)

// GracePeriod is how long Kubernetes may take to do something, such as starting a pod, before that is a problem.
const GracePeriod = 30 * time.Second

// ClusterSkew returns how far the cluster's clock is ahead of this computer's, given the skews of its control planes.
// It takes the median, so that one wrong clock among three has no effect. This computer's clock breaks a tie.
func ClusterSkew(controlPlanes []time.Duration) time.Duration {
	skews := slices.Clone(controlPlanes)
	if len(skews)%2 == 0 {
		skews = append(skews, 0)
	}
	slices.Sort(skews)
	return skews[len(skews)/2]
}
