package journal

import (
	"net/netip"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// MovedNodes returns, by name, the declared nodes whose address changes. Each has its former address and SSH address.
// They come from the state directory, which keeps them until the change is complete, or else from the certificate on
// the machine. MovedNodes needs the machines' facts.
func MovedNodes(f *fleet.Fleet) (map[string]config.Node, error) {
	applied, err := f.Dir.Nodes()
	if err != nil {
		return nil, err
	}
	moved := map[string]config.Node{}
	for _, n := range f.Cluster.Nodes {
		i := slices.IndexFunc(applied, func(a config.Node) bool { return a.Name == n.Name })
		var certified netip.Addr
		if m := f.Observed(n.Name); m != nil && m.Facts.Cluster == f.Certs.ClusterID() {
			certified = pki.DeployedAddress(n, m.Facts.Certificates)
		}
		switch {
		case i >= 0 && applied[i].Address != n.Address:
			n.Address, n.SSHAddress = applied[i].Address, applied[i].SSHAddress
		case certified.IsValid() && certified != n.Address.Unmap():
			n.Address = certified
		default:
			continue
		}
		moved[n.Name] = n
	}
	return moved, nil
}

// RebuildFile is the file in the state directory that holds an unfinished [Rebuild].
const RebuildFile = "rebuild"

// Rebuild is the decision to continue etcd from the data of one member, after most members have changed their
// addresses. It is recorded before the data of the other members is moved aside, and kept until etcd has a quorum.
type Rebuild struct {
	ID       string `json:"id"`
	Survivor string `json:"survivor"` // name of the control plane
	Revision int64  `json:"revision"` // at which etcd continues
}

// SaveRebuild writes r to the state directory. The zero Rebuild deletes the file.
func SaveRebuild(dir *statedir.Dir, r Rebuild) error {
	if r != (Rebuild{}) {
		return dir.Put(RebuildFile, r)
	}
	if found, err := dir.Get(RebuildFile, new(Rebuild)); err != nil || !found {
		return err
	}
	return dir.Delete(RebuildFile)
}
