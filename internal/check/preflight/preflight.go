// Package preflight judges machines before anything is changed on them: from their facts and the spec
// alone, so that every finding of every machine is told at once, each with what to do about it.
package preflight

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// Machine is one node with what it said of itself.
type Machine struct {
	Node  config.Node
	Facts node.Facts
	Skew  time.Duration // its clock less the operator's
	Needs int64         // bytes that are still to be sent and unpacked
	Taken bool          // it is a node of this cluster already, which kubeadm made: it is taken over as it is
}

// Check judges all machines, each by itself and against each other. clusterID is this cluster's;
// a machine that belongs to it already is not asked again for free ports and empty directories.
func Check(c *config.Cluster, clusterID string, machines []Machine) []check.Problem {
	var out []check.Problem
	for _, m := range machines {
		j := judge{machine: m, cluster: c, ours: m.Facts.Cluster == clusterID && clusterID != ""}
		j.all()
		out = append(out, j.findings...)
	}
	return append(out, twins(machines)...)
}

// manyNodes is the number above which one worker stands for all of its /24: the ways between all of them grow as the square.
const manyNodes = 100

// Asks is what each machine must look into: its ports, and the way to every other node and to its routers.
func Asks(c *config.Cluster, n config.Node) node.Ask {
	ask := node.Ask{Ports: Ports(c, n), Sync: n.Role == config.ControlPlane}
	if !c.Volumes.Disabled && n.Role != config.LoadBalancer {
		ask.Volumes = c.VolumesOn(n)
	}
	if c.Backup != nil && n.Role == config.ControlPlane {
		for _, s := range []string{c.Backup.Schedule, c.Backup.Verify} {
			if s != "" {
				ask.Schedules = append(ask.Schedules, s)
			}
		}
	}
	asked := map[netip.Prefix]bool{}
	for i := range c.Nodes {
		other := &c.Nodes[i]
		near := netip.PrefixFrom(other.Address, other.Address.BitLen()-8).Masked()
		if other.Name != n.Name && (len(c.Nodes) <= manyNodes || other.Role != config.Worker || !asked[near]) {
			asked[near] = true
			ask.Routes = append(ask.Routes, other.Address.String())
		}
	}
	for _, p := range config.Peers(c.AddressPools) {
		if p.Has(n) {
			ask.Routes = append(ask.Routes, p.Router.String())
		}
	}
	return ask
}

type judge struct {
	machine  Machine
	cluster  *config.Cluster
	ours     bool
	findings []check.Problem
}

func (j *judge) fail(remedy, what string, args ...any) {
	j.findings = append(j.findings, check.Problem{Node: j.machine.Node.Name, What: fmt.Sprintf(what, args...), Remedy: remedy})
}

func (j *judge) warn(remedy, what string, args ...any) {
	j.fail(remedy, what, args...)
	j.findings[len(j.findings)-1].Warning = true
}

// twins finds machines that were cloned without being given an identity of their own.
func twins(machines []Machine) []check.Problem {
	var out []check.Problem
	seen := map[string]string{}
	for _, m := range machines {
		for _, id := range []struct{ what, value, remedy string }{
			{"machine-id", m.Facts.MachineID, "rm /etc/machine-id && systemd-machine-id-setup, then reboot"},
			{"hostname", m.Facts.Hostname, "give each machine its own: hostnamectl hostname NAME"},
		} {
			if first, twice := seen[id.what+id.value]; twice {
				out = append(out, check.Problem{
					Node: m.Node.Name, What: fmt.Sprintf("same %s as %s: %s", id.what, first, id.value), Remedy: id.remedy,
				})
			} else {
				seen[id.what+id.value] = m.Node.Name
			}
		}
	}
	slices.SortFunc(out, func(a, b check.Problem) int { return strings.Compare(a.Node+a.What, b.Node+b.What) })
	return out
}
