// Package firewall writes the cluster's rules into the machine's packet filters, and finds rules of others that would
// break the cluster.
//
// In ufw and firewalld it opens what the cluster needs, with those tools' own commands. In a table of its own it closes
// the cluster's ports to all other addresses. Two mechanisms are needed because a packet must pass every table: an
// accept in one cannot overrule a drop in another.
package firewall

import (
	"context"
	"errors"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// dir holds the [node.Firewall] that was last applied for each tool, as TOOL.json, and [membersFile].
const dir = layout.Home + "/firewall"

// membersFile holds the addresses that were last read from the API. They stay valid while no API server answers.
const membersFile = "members"

// update says how a packet filter differs from the rules that are wanted in it.
type update struct {
	have, want []string   // Slipway's rules, one line each
	commands   [][]string // for ufw and firewalld: they lead from have to want
}

// hostFirewall is a firewall that the machine's owner runs.
type hostFirewall struct {
	tool    node.FirewallTool
	program string // exists if the tool is installed
	enabled func(context.Context, machine.Machine) bool
	compare func(context.Context, machine.Machine, []opening) (update, error)
}

func hostFirewalls() []hostFirewall {
	return []hostFirewall{
		{node.UFW, "ufw", ufwEnabled, compareUFW},
		{node.Firewalld, "firewall-cmd", firewalldEnabled, compareFirewalld},
	}
}

func (h hostFirewall) installed(m machine.Machine) bool {
	return slices.ContainsFunc([]string{"/usr/sbin", "/usr/bin", "/usr/local/sbin", "/usr/local/bin"},
		func(dir string) bool { return m.Exists(dir + "/" + h.program) })
}

// compareHost returns how ufw or firewalld differs from f. There is no difference if the tool is not installed.
func compareHost(ctx context.Context, m machine.Machine, f node.Firewall) (update, error) {
	for _, h := range hostFirewalls() {
		if h.tool == f.Tool && h.installed(m) {
			return h.compare(ctx, m, openingsOf(f))
		}
	}
	return update{}, nil
}

// Diff returns how the machine differs from f, or nil if it does not. It changes nothing.
func Diff(ctx context.Context, m machine.Machine, f node.Firewall) (*node.Change, error) {
	if f.Unmanaged {
		if !slices.Contains(applied(m), f.Tool) {
			return nil, nil
		}
		return &node.Change{Action: node.Update, Reason: "Slipway's rules stay, and are no longer updated or removed"}, nil
	}
	unlock, err := lock(m)
	if err != nil {
		return nil, err
	}
	defer unlock()
	var saved node.Firewall
	if err := read(m, string(f.Tool), &saved); err != nil {
		return nil, err
	}
	members := readMembers(m)
	f.Joined = nil
	var u update
	if f.Tool == node.RestrictTable {
		u, err = compareTable(m, withMembers(saved, members), withMembers(f, members))
	} else {
		u, err = compareHost(ctx, m, withMembers(f, members))
	}
	c := &node.Change{Action: node.Update, Before: lines(u.have), After: lines(u.want)}
	switch {
	case err != nil:
		return nil, err
	case saved.Tool == "":
		c.Action = node.Create
	case c.Before != c.After:
	case len(u.commands) > 0:
		c.Reason = "its saved rules differ from those that are loaded"
	case !reflect.DeepEqual(saved, f):
		c.Reason = "the declared machines or the network have changed"
	default:
		return nil, nil
	}
	return c, nil
}

func lines(rules []string) string { return strings.Join(slices.Concat(rules, []string{""}), "\n") }

// Apply changes f.Tool to have the rules of f, now and after a reboot. It saves f for [Admit] and [Restore]. It is
// idempotent, and leaves all rules of the machine's owner alone.
func Apply(ctx context.Context, m machine.Machine, f node.Firewall) error {
	if err := durable.MkdirAll(m.Path(dir), 0o700); err != nil {
		return err
	}
	unlock, err := lock(m)
	if err != nil {
		return err
	}
	defer unlock()
	if f.Unmanaged {
		return forget(m, f.Tool)
	}
	if members := readMembers(m); len(members) == 0 && len(f.Joined) > 0 {
		for _, address := range f.Joined {
			members.Add(address, node.Machines, node.Nodes)
		}
		if err := write(m, membersFile, members); err != nil {
			return err
		}
	}
	f.Joined = nil
	if err := write(m, string(f.Tool), f); err != nil {
		return err
	}
	return load(ctx, m, f.Tool)
}

// Remove deletes the rules that [Apply] has written into tool. It is idempotent.
func Remove(ctx context.Context, m machine.Machine, tool node.FirewallTool) error {
	unlock, err := lock(m)
	if err != nil {
		return err
	}
	defer unlock()
	if !slices.Contains(applied(m), tool) {
		return nil
	}
	if err := change(ctx, m, node.Firewall{Tool: tool}); err != nil {
		return err
	}
	if tool == node.Firewalld {
		copies, _ := filepath.Glob(m.Path("/etc/firewalld/*/slipway-*.xml.old")) // firewalld keeps one of each deleted file
		for _, path := range copies {
			if err := durable.Remove(path); err != nil {
				return err
			}
		}
	}
	return forget(m, tool)
}

// forget deletes what is saved for tool. The caller holds the lock.
func forget(m machine.Machine, tool node.FirewallTool) error {
	if err := durable.Remove(path(m, string(tool))); err != nil || len(applied(m)) > 0 {
		return err
	}
	return durable.Remove(path(m, membersFile))
}

// Admit saves the addresses that the API knows, and updates the rules of each tool that [Apply] was called for.
func Admit(ctx context.Context, m machine.Machine, members node.AddressGroups) error {
	unlock, err := lock(m)
	if err != nil {
		return err
	}
	defer unlock()
	tools := applied(m)
	if len(tools) == 0 {
		return nil
	}
	if err := write(m, membersFile, members); err != nil {
		return err
	}
	var errs []error
	for _, tool := range tools {
		errs = append(errs, load(ctx, m, tool))
	}
	return errors.Join(errs...)
}

// Restore loads [node.RestrictTable] again if it was applied, and a reboot or another program has removed it.
func Restore(ctx context.Context, m machine.Machine) error {
	unlock, err := lock(m)
	if err != nil {
		return err
	}
	defer unlock()
	if !slices.Contains(applied(m), node.RestrictTable) {
		return nil
	}
	return load(ctx, m, node.RestrictTable)
}

// applied lists the tools that have a saved [node.Firewall].
func applied(m machine.Machine) []node.FirewallTool {
	return slices.DeleteFunc([]node.FirewallTool{node.RestrictTable, node.UFW, node.Firewalld},
		func(tool node.FirewallTool) bool { return !m.Exists(dir + "/" + string(tool) + ".json") })
}

// load gives tool the rules that are saved for it. The caller holds the lock.
func load(ctx context.Context, m machine.Machine, tool node.FirewallTool) error {
	var f node.Firewall
	if err := read(m, string(tool), &f); err != nil {
		return err
	}
	return change(ctx, m, withMembers(f, readMembers(m)))
}

// change gives f.Tool exactly the rules of f.
func change(ctx context.Context, m machine.Machine, f node.Firewall) error {
	if f.Tool == node.RestrictTable {
		return loadTable(m, f)
	}
	u, err := compareHost(ctx, m, f)
	if err != nil || len(u.commands) == 0 {
		return err
	}
	return run(ctx, m, u.commands)
}
