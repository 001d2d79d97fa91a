package fleet

import (
	"context"
	"errors"
	"slices"
	"time"
)

// accessHolders returns the connected control planes of this cluster that had an access list when their owner was read.
func accessHolders(f *Fleet) []*Machine {
	return slices.DeleteFunc(slices.Concat(f.ControlPlanes(), f.Former), func(m *Machine) bool {
		return m.Host == nil || m.ConnectErr != nil || m.accessList == nil || m.Facts.Cluster != f.Certs.ClusterID()
	})
}

// FollowAccessList merges the access lists of the cluster's connected control planes into f.Certs.Access, and reports
// whether that has added anything. It ignores a list that is damaged or of a retired CA, which an apply writes again.
// It does no I/O: [Machine.ReadOwner] has fetched the lists.
func FollowAccessList(f *Fleet) (changed bool) {
	for _, m := range accessHolders(f) {
		changed = f.Certs.MergeAccess(m.accessList, time.Now()) || changed
	}
	return changed
}

// RequireAccessList returns an error unless a connected control plane has an access list.
func RequireAccessList(f *Fleet) error {
	if len(accessHolders(f)) > 0 {
		return nil
	}
	return UnfitError("", "no control plane that answers has an access list",
		"run slipway apply, which writes the list again. For a cluster that was made by hand, slipway export writes the file")
}

// PublishAccessList merges f.Certs.Access into the lists of the connected control planes. One is enough, because they
// pass the list on through etcd. It warns of the others that fail.
func PublishAccessList(ctx context.Context, f *Fleet) error {
	holders := slices.DeleteFunc(f.ControlPlanes(), func(m *Machine) bool {
		return m.Host == nil || m.Agent == nil || m.ConnectErr != nil
	})
	text, failures := f.Certs.AccessFile(), make([]error, len(holders))
	failed := ForEach(holders, func(m *Machine) error {
		at := slices.Index(holders, m)
		failures[at] = m.Agent.MergeAccessList(ctx, text)
		return failures[at]
	})
	if !slices.Contains(failures, nil) {
		return errors.Join(errors.New("no control plane has taken the access list"), failed)
	}
	if failed != nil {
		Warn(f.Sink, "not every control plane has taken the access list at once: "+failed.Error())
	}
	return nil
}
