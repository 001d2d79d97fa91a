// Package keys decides which certificates and keys a cluster has after an apply or a restore.
package keys

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// Ensure gives every declared node its certificates in via.Certs. A machine keeps those that it has, if they fit the
// cluster file and are not due. Ensure needs the machines' facts, and saves nothing.
func Ensure(ctx context.Context, via *reach.Reach) error {
	reach.FollowAccessList(via) // it names the administrator
	if err := KeepDeployed(ctx, via); err != nil {
		return err
	}
	issued, err := via.Certs.Ensure(via.Cluster, time.Now())
	for _, i := range issued {
		if i.Name != pki.SuperAdmin && !hasOwnKubeletCertificates(via, i.Node) {
			via.Sink.Emit(event.Event{Kind: event.Changed, Minor: true, Node: i.Node, Subject: "certificate " + i.Name,
				Message: i.Reason})
		}
	}
	return err
}

// KeepDeployed copies into via.Certs the certificates and keys that machines have and via.Certs lacks, such as those that
// a control plane has renewed. It needs the machines' facts.
func KeepDeployed(ctx context.Context, via *reach.Reach) error {
	differs := func(m *reach.Machine) bool { return via.Certs.DiffersFromDeployed(m.Node, m.Facts.Certificates) }
	// Control planes share the administrator's certificate. If all are read, its choice does not depend on the cache.
	allPlanes := slices.ContainsFunc(via.ControlPlanes(), differs)
	machines := slices.DeleteFunc(slices.Clone(via.Machines), func(m *reach.Machine) bool {
		ours := m.FromKubeadm || m.Facts.Cluster == via.Certs.ClusterID()
		return !ours || !differs(m) && (m.Node.Role != config.ControlPlane || !allPlanes)
	})
	found := make([]map[string][]byte, len(machines))
	err := reach.ForEach(machines, func(m *reach.Machine) (err error) {
		found[slices.Index(machines, m)], err = reach.ReadFiles(ctx, m, pki.RebuildPaths(m.Node.Role))
		return err
	})
	for i, m := range machines {
		via.Certs.AdoptLeaves(via.Cluster, m.Node, found[i], time.Now())
	}
	return err
}

// hasOwnKubeletCertificates reports whether the named node is a worker whose kubelet has certificates. It gets new ones
// only if they are unusable, which the plan then shows.
func hasOwnKubeletCertificates(via *reach.Reach, name string) bool {
	return slices.ContainsFunc(via.WithRole(config.Worker), func(m *reach.Machine) bool {
		return m.Node.Name == name && len(m.Facts.Certificates) > 0
	})
}

// minDenial is the least time for which a removed worker is denied. Its certificate may be from kubeadm, or from a time
// when the cluster file had a longer lifetime.
const minDenial = 366 * 24 * time.Hour

// AdmitNodes lifts the denials of the reach's machines in via.Certs.Access, and warns that old certificates with those
// names work again. To declare the name of a removed worker is consent enough, if the removal has deleted its key, or
// the declared machine has it. Any other denied name is an error, unless it is in allowed. AdmitNodes saves nothing:
// control planes get the list with their state.
func AdmitNodes(via *reach.Reach, allowed []string) error {
	for _, m := range via.Machines {
		name := m.Node.Name
		d, denied := via.Certs.Access.FindDenial(access.NodePrefix + name)
		if !denied {
			continue
		}
		day := d.At.Format(time.DateOnly)
		switch {
		case slices.Contains(allowed, name):
		case d.Uncleaned && !hasOwnKubeletCertificates(via, name):
			return exit.Unfit(name, "a worker of this name could not be cleaned when it was removed on "+day+
				". If its disk still has the kubelet's key, that key would work again",
				"give the node another name. If that disk is wiped or in safe hands, add the node with "+allowFlags([]string{name}))
		case !d.Removed:
			return exit.Unfit(name, "its certificates were revoked on "+day,
				"take the node out of the cluster file, or give it another name. If you are sure that nobody else has "+
					"its key: `slipway certs revoke --undo node/"+name+"`")
		}
		event.Warn(via.Sink, fmt.Sprintf("the name %s was denied on %s, and is allowed again. A key of "+
			"the former %[1]s works again, and can renew its certificate. After a break-in, choose another name", name, day))
		via.Certs.Access = via.Certs.Access.AdmitNode(name, time.Now())
	}
	return nil
}

// DenyWorkers makes the API servers refuse the kubelets of workers, which have left the cluster, and saves that in the
// state directory.
func DenyWorkers(ctx context.Context, via *reach.Reach, workers []*reach.Machine) error {
	now := time.Now()
	end := now.Add(max(minDenial, via.Cluster.PKI.Lifetime, components.SigningDuration(via.Cluster)))
	for _, m := range workers {
		via.Certs.Access = via.Certs.Access.RemoveNode(m.Node.Name, m.IsCleaned(), end, now)
	}
	if err := PublishAccessList(ctx, via); err != nil {
		return err
	}
	return via.Dir.Save(via.Certs)
}
