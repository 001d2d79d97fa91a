package plan

import (
	"fmt"
	"reflect"
	"slices"
)

// CheckCurrent returns an error if the saved plan p differs from the fresh plan now, and so must not be applied.
func (p *Plan) CheckCurrent(now *Plan) error {
	if p.Cluster != now.Cluster || p.ID != now.ID {
		return fmt.Errorf("the plan is for another cluster (%s %s, not %s %s)", p.Cluster, p.ID, now.Cluster, now.ID)
	}
	if p.Spec != now.Spec {
		return fmt.Errorf("the cluster's file or its manifests have changed since the plan was made: plan again")
	}
	before := map[string]Node{}
	for _, n := range p.Nodes {
		before[n.Name] = n
	}
	for _, n := range now.Nodes {
		was, known := before[n.Name]
		// Empty and absent are the same; JSON keeps them apart.
		same := len(was.Changes)+len(n.Changes) == 0 || reflect.DeepEqual(was.Changes, n.Changes)
		same = same && was.Unreachable == n.Unreachable && slices.Equal(was.StrandedClaims, n.StrandedClaims) &&
			slices.Equal(was.LostPods, n.LostPods)
		if !known && !slices.Contains(p.Skipped, n.Name) || was.Removed != n.Removed || !same {
			return fmt.Errorf("%s has changed since the plan was made: plan again", n.Name)
		}
		delete(before, n.Name)
	}
	for _, name := range now.Skipped {
		delete(before, name)
	}
	for name := range before {
		return fmt.Errorf("%s has changed since the plan was made: plan again", name)
	}
	if len(p.Members)+len(now.Members) > 0 && !reflect.DeepEqual(p.Members, now.Members) {
		return fmt.Errorf("etcd's members have changed since the plan was made: plan again")
	}
	if len(p.Objects)+len(now.Objects) > 0 && !reflect.DeepEqual(p.Objects, now.Objects) {
		return fmt.Errorf("the cluster's objects have changed since the plan was made: plan again")
	}
	if len(p.Manifests)+len(now.Manifests) > 0 && !reflect.DeepEqual(p.Manifests, now.Manifests) {
		return fmt.Errorf("objects of the manifests have changed since the plan was made: plan again")
	}
	if !slices.EqualFunc(p.Charts, now.Charts, Chart.same) {
		return fmt.Errorf("the releases of the charts have changed since the plan was made: plan again")
	}
	if p.Serial != now.Serial {
		return fmt.Errorf("somebody has applied since the plan was made (serial %d then, %d now): plan again", p.Serial,
			now.Serial)
	}
	return nil
}
