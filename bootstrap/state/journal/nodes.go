package journal

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
)

// GuardSkipped returns an objection for each declared node that slipway destroy skipped in an earlier cluster. Such a
// control plane would be mistaken for the running cluster, and the others for members that have lost their data.
func GuardSkipped(f *fleet.Fleet) (out []config.Objection, err error) {
	left, err := f.Dir.RemovedNodes()
	if err != nil || len(left) == 0 {
		return nil, err
	}
	certs := f.Certs
	if certs == nil {
		if certs, err = f.ReadStoredCerts(); err != nil && !errors.Is(err, statedir.ErrEmpty) {
			return nil, err
		}
	}
	for _, n := range f.Cluster.Nodes {
		for _, l := range left {
			if node.OriginalID(l.Cluster) != node.OriginalID(certs.ClusterID()) &&
				(l.Name == n.Name || l.Address == n.Address) {
				out = append(out, NodeObjection(n, "Left by destroy",
					"%s (%s) did not answer when the cluster before was destroyed, and may still be part of it. "+
						"When it answers, run slipway destroy -f %s; if a new cluster was made since, take the block "+
						"out of the file, apply, and put it back.",
					l.Name, l.Address, f.Cluster.File))
			}
		}
	}
	return out, nil
}

// GuardMachines returns an error if a machine's facts say that it is another node of this cluster, or belongs to
// another cluster. It does not depend on the state directory.
func GuardMachines(f *fleet.Fleet) error {
	var out []config.Objection
	for _, m := range f.Machines {
		if m.Facts.Cluster == f.Certs.ClusterID() && m.Facts.Node != m.Node.Name {
			out = append(out, NodeObjection(m.Node, "Another node's machine",
				"The machine at %s is %s of this cluster, and a node cannot be renamed in place. Write node %q, "+
					"or take the block out of the file, apply, and put it back with its new name.", m.Node.Address,
				m.Facts.Node, m.Facts.Node))
		}
	}
	return cmp.Or(f.Cluster.Refuse(out...), fleet.GuardOwners(f.Machines))
}

// NodeObjection returns an error message about n's block in the cluster file. detail is a format for args.
func NodeObjection(n config.Node, summary, detail string, args ...any) config.Objection {
	return config.Objection{At: n.Range, Summary: summary, Detail: fmt.Sprintf(detail, args...)}
}

// GuardNodes compares the declared nodes with the applied ones in before. It returns an objection for each changed
// role or name, for each new address that cannot be applied, and one if all control planes are replaced. Certificates,
// etcd's membership and API objects depend on those values.
func GuardNodes(f *fleet.Fleet, before []config.Node) (out []config.Objection) {
	was, at := map[string]config.Node{}, map[string]config.Node{}
	kept, running := false, false
	for _, n := range before {
		was[n.Name], at[n.Address.String()] = n, n
		running = running || n.Role == config.ControlPlane
		kept = kept || n.Role == config.ControlPlane &&
			slices.ContainsFunc(f.Cluster.ControlPlanes(), func(o config.Node) bool { return o.Name == n.Name })
	}
	for _, n := range f.Cluster.Nodes {
		old, known := was[n.Name]
		other := at[n.Address.String()]
		leaves := other.Name != "" && !f.Declares(other.Name)
		switch {
		case known && old.Role != n.Role:
			out = append(out, NodeObjection(n, "Changed role",
				"%s was applied as a %s. Write role = %q, or take the block out of the file, apply, and put it "+
					"back with its new role.", n.Name, old.Role, old.Role))
		case known && old.Address != n.Address && f.LocalNode != "":
			out = append(out, NodeObjection(n, "Changed address",
				"%s was applied as %s, and only slipway apply changes an address. Use that address, or write a cluster "+
					"file with slipway export and apply it.", n.Name, old.Address))
		case known && leaves && n.Role == config.ControlPlane && other.Role == config.ControlPlane:
			out = append(out, NodeObjection(n, "Address in use",
				"etcd knows %s as the address of %s, which leaves the cluster. "+
					"Give %s another address until %[2]s has left.",
				n.Address, other.Name, n.Name))
		case leaves && !known:
			out = append(out, NodeObjection(n, "Changed name",
				"The machine at %s was applied as %s, and a node cannot be renamed in place. Write node %q, or "+
					"take the block out of the file, apply, and put it back with its new name.", n.Address, other.Name,
				other.Name))
		}
	}
	if running && !kept {
		out = append(out, config.Objection{At: f.Cluster.Places.Cluster, Summary: "All control planes replaced",
			Detail: "None of the control planes that were applied is in the file any more, and the cluster's " +
				"data is on them. Keep one, apply, and take it out when the others have joined."})
	}
	return out
}
