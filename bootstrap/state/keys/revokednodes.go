package keys

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/pki/access"
)

// minDenial is the least time for which a removed worker is denied. Its certificate may be from kubeadm, or from a time
// when the cluster file had a longer lifetime.
const minDenial = 366 * 24 * time.Hour

// AdmitNodes lifts the denials of the fleet's machines in f.Certs.Access, and warns that old certificates with those
// names work again. To declare the name of a removed worker is consent enough. A node that was revoked by a command is
// an error, unless its name is in allowed. AdmitNodes saves nothing: control planes get the list with their state.
func AdmitNodes(f *fleet.Fleet, allowed []string) error {
	for _, m := range f.Machines {
		name := m.Node.Name
		d, denied := f.Certs.Access.FindDenial(access.NodePrefix + name)
		if !denied {
			continue
		}
		day := d.At.Format(time.DateOnly)
		if !d.Removed && !slices.Contains(allowed, name) {
			return fleet.UnfitError(name, "its certificates were revoked on "+day,
				"take the node out of the cluster file, or give it another name. If you are sure that nobody else has "+
					"its key: slipway certs revoke --undo node/"+name)
		}
		fleet.Warn(f.Sink, fmt.Sprintf("the name %s was denied on %s, and is allowed again. A key of "+
			"the former %[1]s works again until its certificate expires. After a break-in, choose another name", name, day))
		f.Certs.Access = f.Certs.Access.AdmitNode(name, time.Now())
	}
	return nil
}

// DenyWorkers makes the API servers refuse the kubelets of the named workers, which have left the cluster, and saves
// that in the state directory.
func DenyWorkers(ctx context.Context, f *fleet.Fleet, names []string) error {
	now := time.Now()
	end := now.Add(max(minDenial, f.Cluster.PKI.Lifetime, components.SigningDuration(f.Cluster)))
	for _, name := range names {
		f.Certs.Access = f.Certs.Access.RemoveNode(name, end, now)
	}
	if err := fleet.PublishAccessList(ctx, f); err != nil {
		return err
	}
	return f.Dir.Save(f.Certs)
}
