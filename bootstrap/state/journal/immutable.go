// Package journal is what the state directory remembers: what was applied, and which operation is unfinished. It says what either
// forbids.
package journal

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// AppliedFile keeps what a running cluster cannot change by an ordinary apply.
const AppliedFile = "applied"

// Applied is what the cluster was made with.
type Applied struct {
	Kubernetes string `json:"kubernetes"`
	Pods       string `json:"pods"`
	Services   string `json:"services"`
	DNS        string `json:"dns,omitempty"`    // not kept by the first versions
	Plugin     string `json:"plugin,omitempty"` // not kept by versions that had only flannel; may be UnknownPlugin
	NoProxy    bool   `json:"noProxy,omitempty"`
	// DenyExternalIPs is the default for files without external_ips: see [Inherit].
	DenyExternalIPs bool `json:"denyExternalIPs,omitempty"`
}

func AppliedFrom(c *config.Cluster) Applied {
	n := c.Network
	return Applied{
		Kubernetes: c.Kubernetes, Pods: cmp.Or(n.PodRange(), config.None), Services: n.Services.String(), DNS: n.DNS,
		Plugin: n.Plugin, NoProxy: !n.HasProxy(), DenyExternalIPs: n.DenyExternalIPs,
	}
}

// Inherit gives f.Cluster the applied value of each setting that the file omits and whose default depends on the cluster.
// It reads the state directory, and reports whether that knows an applied cluster. A cluster that was made by hand has
// these settings in its declaration, and is left alone.
func Inherit(f *fleet.Fleet) (found bool, err error) {
	if f.LocalNode != "" || f.Dir == nil {
		return false, nil
	}
	var was Applied
	if found, err = f.Dir.Get(AppliedFile, &was); found {
		f.Cluster.Network.DefaultDenyExternalIPs(was.DenyExternalIPs)
	}
	return found, err
}

// Outdated says how the version that runs differs from the one that was last applied from here; "" where it does not. The next apply would take
// the cluster back unasked. A machine of a cluster made by hand applies nothing.
func Outdated(ctx context.Context, f *fleet.Fleet, api *kube.Client) (string, error) {
	var was Applied
	if found, err := f.Dir.Get(AppliedFile, &was); err != nil || !found || f.LocalNode != "" {
		return "", err
	}
	runs, err := api.Version(ctx)
	if err != nil || runs == was.Kubernetes {
		return "", err
	}
	return fmt.Sprintf("the cluster runs Kubernetes %s by now, and %s was applied from here", runs, was.Kubernetes), nil
}

// ReadBack is the way on for a state directory that tells of another cluster than there is now.
func ReadBack(f *fleet.Fleet) string {
	return "if the cluster serves as it should, move " + f.Cluster.StateDir + " aside: slipway plan reads back from the cluster what it needs"
}

func GuardFamily(f *fleet.Fleet) []config.Objection {
	first := f.Cluster.Network.Ranges()[0] // that of services, if pods have none
	if !first.Addr().Is6() {
		return nil
	}
	return []config.Objection{{At: f.Cluster.Places.Pods, Summary: "IPv6 range of pods",
		Detail: fmt.Sprintf("The pod network is IPv4 only so far, and a cluster is of one family: %s is an IPv6 range. Give nodes, endpoint and ranges IPv4 addresses.", first)}}
}

// GuardApplied refuses other ranges, which objects in the API would not follow, and another domain or pod network, which running pods would not.
func GuardApplied(f *fleet.Fleet, was Applied) (out []config.Objection) {
	now, at := AppliedFrom(f.Cluster), f.Cluster.Places
	for _, v := range []struct {
		what, was, now string
		place          config.Objection
	}{
		{"network.pods", was.Pods, now.Pods, config.Objection{At: at.Pods, Summary: "Changed range"}},
		{"network.services", was.Services, now.Services, config.Objection{At: at.Services, Summary: "Changed range"}},
		{"network.dns", was.DNS, now.DNS, config.Objection{At: at.DNS, Summary: "Changed domain"}},
	} {
		if v.was != "" && v.was != v.now {
			v.place.Detail = fmt.Sprintf("%s cannot be changed in a running cluster yet: it was applied as %q, and the file says %q. Write what was applied; slipway destroy begins anew.", v.what, v.was, v.now)
			out = append(out, v.place)
		}
	}
	return append(out, guardPlugin(f.Cluster, was)...)
}

// ServedFile keeps when the cluster was last whole after an apply.
const ServedFile = "served"

// RecalledFile lists the nodes that were found in a cluster without a record, and that were not applied from here.
const RecalledFile = "recalled"

// MembersFile keeps how those etcd members entered the membership that were not there from the start.
const MembersFile = "etcd"

// GuardNodes refuses what cannot be done to nodes that were applied: etcd's members know each other by their
// addresses, and a node's name and address are in its certificates and in objects that others made of it.
func GuardNodes(f *fleet.Fleet, before []config.Node) (out []config.Objection) {
	was, at := map[string]config.Node{}, map[string]config.Node{}
	kept, running := false, false
	for _, n := range before {
		was[n.Name], at[n.Address.String()] = n, n
		running = running || n.Role == config.ControlPlane
		kept = kept || n.Role == config.ControlPlane && slices.ContainsFunc(f.Cluster.ControlPlanes(), func(o config.Node) bool { return o.Name == n.Name })
	}
	for _, n := range f.Cluster.Nodes {
		old, known := was[n.Name]
		other := at[n.Address.String()]
		switch {
		case known && old.Role != n.Role:
			out = append(out, Objection(n, "Changed role", "%s was applied as a %s. Write role = %q, or take the block out of the file, apply, and put it back with its new role.", n.Name, old.Role, old.Role))
		case known && old.Role == config.ControlPlane && old.Address != n.Address:
			out = append(out, Objection(n, "Changed address", "The address of a control plane cannot be changed in place: %s was applied as %s. Write address = %q, or replace the node by one of another name, which joins etcd anew.", n.Name, old.Address, old.Address))
		case known && old.Address != n.Address:
			out = append(out, Objection(n, "Changed address", "%s was applied as %s, and a node's address cannot be changed in place. Write address = %q, or take the block out of the file, apply, and put it back with its new address.", n.Name, old.Address, old.Address))
		case other.Name != "" && other.Name != n.Name && !known:
			out = append(out, Objection(n, "Changed name", "The machine at %s was applied as %s, and a node cannot be renamed in place. Write node %q, or take the block out of the file, apply, and put it back with its new name.", n.Address, other.Name, other.Name))
		}
	}
	if running && !kept {
		out = append(out, config.Objection{At: f.Cluster.Places.Cluster, Summary: "All control planes replaced",
			Detail: "None of the control planes that were applied is in the file any more, and the cluster's data is on them. Keep one, apply, and take it out when the others have joined."})
	}
	return out
}
