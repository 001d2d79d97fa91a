package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
)

// Removal removes the nodes that were applied and are no longer declared.
type Removal struct {
	fleet   *fleet.Fleet
	members *Changes
	Forget  []string // names of machines that are given up if they do not answer

	Gone []*fleet.Machine // machines to remove or to clean
	// KeepAddresses is set until a move is complete. Nodes are recorded with their former addresses meanwhile.
	KeepAddresses bool
}

// NewRemoval returns a Removal without nodes. forget names machines that are given up if they do not answer.
func NewRemoval(members *Changes, forget []string) *Removal {
	return &Removal{fleet: members.fleet, members: members, Forget: forget}
}

// FindGone finds the nodes that are no longer declared, connects to them, stores them in r.Gone, and adds their removal
// to p. It includes machines that left earlier and could not be cleaned. p warns of those that still do not answer.
func (r *Removal) FindGone(ctx context.Context, p *plan.Plan) error {
	nodes, left, err := r.fleet.UndeclaredNodes()
	if err != nil {
		return err
	}
	if err := r.checkForget(nodes, left); err != nil {
		return err
	}
	for _, n := range nodes {
		r.Gone = append(r.Gone, r.members.formerMachine(n))
	}
	r.AddUncleaned(left)
	_ = fleet.ForEach(r.Gone, func(m *fleet.Machine) error { // each failure is kept in its machine
		if fleet.IsOriginalID(r.fleet, m.FormerClusterID) {
			m.ConnectErr = errOfOriginal
		} else if m.Host == nil && m.ConnectErr == nil {
			m.ConnectErr = m.Reach(ctx)
		}
		return nil
	})
	r.reviewUncleaned(ctx, p)
	r.PlanGone(p)
	return ctx.Err()
}

// PlanGone adds the nodes in Gone to p, apart from those that have left and cannot be cleaned now.
func (r *Removal) PlanGone(p *plan.Plan) {
	for _, m := range r.Gone {
		if m.FormerClusterID == "" || m.Host != nil {
			p.Nodes = append(p.Nodes, plan.Node{
				Name: m.Node.Name, Role: string(m.Node.Role), Address: m.Node.Address.String(),
				Removed: true, Unreachable: m.Host == nil,
			})
		}
	}
}

// FindLosses adds to each removed node of p the claims that it strands and the pods that nothing creates again.
func FindLosses(ctx context.Context, f *fleet.Fleet, p *plan.Plan) error {
	var leaving []string
	for _, n := range p.Nodes {
		if n.Removed && !f.Declares(n.Name) {
			leaving = append(leaving, n.Name)
		}
	}
	if len(leaving) == 0 {
		return nil
	}
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	claims, err := client.StrandedClaims(ctx, leaving)
	if err != nil {
		return err
	}
	for i, n := range p.Nodes {
		if !n.Removed || f.Declares(n.Name) {
			continue
		}
		pods, err := client.BarePods(ctx, map[string]bool{n.Name: true})
		if err != nil {
			return err
		}
		for j := range pods {
			pods[j] = strings.TrimSuffix(pods[j], " on "+n.Name)
		}
		p.Nodes[i].StrandedClaims, p.Nodes[i].LostPods = claims[n.Name], pods
	}
	return nil
}

// AddUncleaned adds to Gone the machines that left the cluster and were not cleaned, unless they are declared again.
func (r *Removal) AddUncleaned(left []statedir.RemovedNode) {
	for _, n := range left {
		if !isDeclaredAgain(r.fleet, n) {
			m := r.fleet.NewMachine(n.Node)
			m.FormerClusterID = n.Cluster
			r.Gone = append(r.Gone, m)
		}
	}
}

// reviewUncleaned decides about the machines that left the cluster and were not cleaned. Such a machine still has its
// kubelet: unless its name is denied, it joins again when it starts, and its Node has to be removed once more.
func (r *Removal) reviewUncleaned(ctx context.Context, p *plan.Plan) {
	if !slices.ContainsFunc(r.Gone, func(m *fleet.Machine) bool { return m.FormerClusterID != "" }) {
		return
	}
	registered := registered(ctx, r.fleet)
	r.Gone = slices.DeleteFunc(r.Gone, func(m *fleet.Machine) bool {
		switch {
		case m.FormerClusterID == "" || m.ConnectErr == nil:
			return false
		case fleet.IsForeign(m.ConnectErr):
			p.Warnings = append(p.Warnings, m.Node.Name+": "+reusedWarning(m))
			return true
		case m.FormerClusterID == r.fleet.Certs.ClusterID() && !errors.Is(m.ConnectErr, errOfOriginal) &&
			registered[m.Node.Name] && !r.fleet.Declares(m.Node.Name):
			m.FormerClusterID = ""
			return false
		case r.forgets(m.Node.Name):
			r.fleet.Sink.Emit(event.Event{Kind: event.Warning, Node: m.Node.Name, Message: forgottenWarning})
			return true
		}
		p.Warnings = append(p.Warnings, m.Node.Name+": "+uncleanWarning(r.fleet, m))
		return false
	})
}

var errOfOriginal = errors.New("it belongs to the original of this restored cluster")

// reusedWarning is the warning about a removed node whose machine belongs to another cluster or node by now.
func reusedWarning(m *fleet.Machine) string {
	return "its machine is left as it is: " + m.ConnectErr.Error()
}

// uncleanWarning is the warning about a machine that left the cluster and could not be cleaned.
func uncleanWarning(f *fleet.Fleet, m *fleet.Machine) string {
	if errors.Is(m.ConnectErr, errOfOriginal) {
		return fmt.Sprintf("%v, and is left as it is. If the original is gone for good: "+
			"slipway apply -f %s --replaces-original", errOfOriginal, f.Cluster.File)
	}
	return fmt.Sprintf("it is out of the cluster, but its machine does not answer and could not be cleaned: "+
		"bring it back and apply again, or give it up with slipway apply -f %s --forget %s (%v)",
		f.Cluster.File, m.Node.Name, m.ConnectErr)
}

// registered returns the names of the nodes in the API. There are none if no API server answers.
func registered(ctx context.Context, f *fleet.Fleet) map[string]bool {
	names, err := fleet.ListNodeNames(ctx, f)
	if err != nil {
		return nil // nothing can be removed then, and the next apply asks again
	}
	return names
}

// isDeclaredAgain reports whether the machine of n, which left the cluster, is declared again.
func isDeclaredAgain(f *fleet.Fleet, n statedir.RemovedNode) bool {
	for _, m := range f.Machines {
		if m.Node.Name == n.Name && m.Facts.Cluster == n.Cluster && m.Facts.Node == n.Name {
			return true
		}
	}
	return slices.ContainsFunc(f.Cluster.Nodes, func(declared config.Node) bool { return declared.Address == n.Address })
}
