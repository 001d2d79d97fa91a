package journal

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
)

// GuardSkipped refuses machines that were skipped when the cluster before was destroyed: a control plane among them
// would be taken for that cluster, still there, and the others for members that have lost their data.
func GuardSkipped(f *fleet.Fleet) (out []config.Objection, err error) {
	left, err := f.Dir.RemovedNodes()
	if err != nil || len(left) == 0 {
		return nil, err
	}
	certs := f.Certs
	if certs == nil {
		if certs, err = f.StoredCerts(); err != nil && !errors.Is(err, statedir.ErrEmpty) {
			return nil, err
		}
	}
	for _, n := range f.Cluster.Nodes {
		for _, l := range left {
			if node.OriginalID(l.Cluster) != node.OriginalID(certs.ClusterID()) && (l.Name == n.Name || l.Address == n.Address) {
				out = append(out, Objection(n, "Left by destroy", "%s (%s) did not answer when the cluster before was destroyed, and may still be part of it. When it answers, run slipway destroy -f %s; if a new cluster was made since, take the block out of the file, apply, and put it back.",
					l.Name, l.Address, f.Cluster.File))
			}
		}
	}
	return out, nil
}

// GuardMachines refuses a machine that is another node of this cluster already, whatever the state directory
// knows: it would be that node and this one at once. It also refuses machines of other clusters.
func GuardMachines(f *fleet.Fleet) error {
	var out []config.Objection
	for _, m := range f.Machines {
		if m.Facts.Cluster == f.Certs.ClusterID() && m.Facts.Node != m.Node.Name {
			out = append(out, Objection(m.Node, "Another node's machine", "The machine at %s is %s of this cluster, and a node cannot be renamed in place. Write node %q, or take the block out of the file, apply, and put it back with its new name.", m.Node.Address, m.Facts.Node, m.Facts.Node))
		}
	}
	return cmp.Or(f.Cluster.Refuse(out...), fleet.GuardOwners(f.Machines))
}

func Objection(n config.Node, summary, detail string, args ...any) config.Objection {
	return config.Objection{At: n.Range, Summary: summary, Detail: fmt.Sprintf(detail, args...)}
}
