// Package firewall writes the cluster's rules into the machine's packet filters, and finds rules of others that would
// break the cluster.
//
// In ufw and firewalld it opens what the cluster needs, with those tools' own commands. In a table of its own it closes
// the cluster's ports to all other addresses. Two mechanisms are needed because a packet must pass every table: an
// accept in one cannot overrule a drop in another.
package firewall

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go4.org/netipx"
	"golang.org/x/sys/unix"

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
	f.Joined, f.Waits = nil, stillWaits(saved, f)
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
	case saved.Tool == "", saved.Waits && !f.Waits:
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

// stillWaits returns [node.Firewall.Waits] for wanted, on a machine that has saved.
func stillWaits(saved, wanted node.Firewall) bool {
	return wanted.Waits && (saved.Tool == "" || saved.Waits)
}

func lines(rules []string) string { return strings.Join(slices.Concat(rules, []string{""}), "\n") }

// Apply changes f.Tool to have the rules of f, now and after a reboot. It saves f for [Admit] and [Keeper]. It is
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
	var saved node.Firewall
	if err := read(m, string(f.Tool), &saved); err != nil {
		return err
	}
	f.Joined, f.Waits = nil, stillWaits(saved, f)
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

// StopWaiting closes a machine whose [node.RestrictTable] was applied with [node.Firewall.Waits].
func StopWaiting(ctx context.Context, m machine.Machine) error {
	unlock, err := lock(m)
	if err != nil {
		return err
	}
	defer unlock()
	var f node.Firewall
	if err := read(m, string(node.RestrictTable), &f); err != nil || !f.Waits {
		return err
	}
	f.Waits = false
	if err := write(m, string(f.Tool), f); err != nil {
		return err
	}
	return load(ctx, m, f.Tool)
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
		_, err := loadTable(m, f)
		return err
	}
	u, err := compareHost(ctx, m, f)
	if err != nil || len(u.commands) == 0 {
		return err
	}
	return run(ctx, m, u.commands)
}

// direction is the way of a packet through the machine.
type direction string

const (
	input   direction = "input"
	forward direction = "forward"
	output  direction = "output"
)

// opening is a [node.Flow] as one machine sees it.
type opening struct {
	flow      node.Flow
	direction direction

	// peers are the addresses at the other end, or for a routed flow those of the pods. The zero prefix is any address.
	peers []netip.Prefix

	// toPeers is set if peers are the destination of the first packet, and not its source.
	toPeers bool
}

// openingsOf returns what the machine of f must let pass.
func openingsOf(f node.Firewall) (out []opening) {
	isIn := func(g node.Group) bool { return g == node.Anyone || contains(f.Groups[g], f.Address) }
	add := func(flow node.Flow, d direction, toPeers bool, groups ...node.Group) {
		o := opening{flow: flow, direction: d, toPeers: toPeers}
		for _, g := range groups {
			if g == node.Anyone {
				o.peers = append(o.peers, netip.Prefix{})
			}
			for _, p := range f.Groups[g] {
				if !p.IsSingleIP() || p.Addr() != f.AddressFor(p.Addr()) { // loopback is always open
					o.peers = append(o.peers, p)
				}
			}
		}
		if len(o.peers) > 0 {
			out = append(out, o)
		}
	}
	for _, flow := range f.Flows {
		switch {
		case flow.Routed && isIn(node.Nodes) && flow.To == node.Anyone:
			add(flow, forward, false, flow.From...)
		case flow.Routed && isIn(node.Nodes):
			add(flow, forward, true, flow.To)
		case !flow.Routed:
			if isIn(flow.To) {
				add(flow, input, false, flow.From...)
			}
			if slices.ContainsFunc(flow.From, isIn) {
				add(flow, output, true, flow.To)
			}
		}
	}
	return out
}

func contains(prefixes []netip.Prefix, address netip.Addr) bool {
	return slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return p.Contains(address) })
}

// withMembers returns f with the addresses that were read from the API, and with each group summarized.
func withMembers(f node.Firewall, members node.AddressGroups) node.Firewall {
	groups := node.AddressGroups{}
	for g, declared := range f.Groups {
		if f.Provisional && len(members[g]) > 0 { // the machine's own Node may not exist yet
			declared = slices.DeleteFunc(slices.Clone(declared), func(p netip.Prefix) bool { return !p.Contains(f.AddressFor(p.Addr())) })
		}
		// A kubelet may write any address. ufw fails at one of a family that it has turned off.
		added := slices.DeleteFunc(slices.Clone(members[g]), func(p netip.Prefix) bool {
			return !f.AddressFor(p.Addr()).IsValid() || contains(f.Groups[node.Pods], p.Addr())
		})
		groups[g] = summarize(slices.Concat(declared, added))
	}
	f.Groups = groups
	return f
}

// mostListed is the size up to which a group is a list of single addresses. ufw takes a fifth of a second for each rule.
const mostListed = 16

// summarize sorts prefixes, and removes duplicates. If there are many, it joins neighbors. It never adds an address.
func summarize(prefixes []netip.Prefix) []netip.Prefix {
	slices.SortFunc(prefixes, netipx.ComparePrefix)
	if prefixes = slices.Compact(prefixes); len(prefixes) <= mostListed {
		return prefixes
	}
	return setOf(prefixes).Prefixes()
}

func setOf(prefixes []netip.Prefix) *netipx.IPSet {
	var b netipx.IPSetBuilder
	for _, p := range prefixes {
		b.AddPrefix(p)
	}
	set, _ := b.IPSet() // it leaves out invalid prefixes, and is otherwise complete
	return set
}

// formatPrefix omits the length of a single address, as the tools do when they list their rules.
func formatPrefix(p netip.Prefix) string {
	if p.IsSingleIP() {
		return p.Addr().String()
	}
	return p.String()
}

func formatPrefixes(prefixes []netip.Prefix) (out []string) {
	for _, p := range prefixes {
		out = append(out, formatPrefix(p))
	}
	return out
}

// formatPorts returns each range as one port, or as two with dash between them.
func formatPorts(ports [][2]int, dash string) (out []string) {
	for _, r := range ports {
		text := strconv.Itoa(r[0])
		if r[1] != r[0] {
			text += dash + strconv.Itoa(r[1])
		}
		out = append(out, text)
	}
	return out
}

// protocolNumber returns the IP protocol of a [node.Flow], or 0 if it has all.
func protocolNumber(name string) byte {
	return map[string]byte{"tcp": unix.IPPROTO_TCP, "udp": unix.IPPROTO_UDP, "vrrp": 112}[name]
}

// without returns the elements of all that are not in others.
func without[T comparable](all, others []T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(e T) bool { return slices.Contains(others, e) })
}

// lock keeps an apply and the firewall service from changing the rules at the same time. There is nothing to lock
// before the first [Apply].
func lock(m machine.Machine) (unlock func(), err error) {
	f, err := os.Open(m.Path(dir))
	if err != nil {
		return func() {}, machine.Ignore(fs.ErrNotExist, err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", dir, err), f.Close())
	}
	return func() { _ = f.Close() }, nil // nothing was written
}

func path(m machine.Machine, name string) string { return m.Path(dir, name+".json") }

// read decodes a saved file into value. It leaves value as it is if there is no such file, or if it is damaged: a
// converge then moves it aside.
func read(m machine.Machine, name string, value any) error {
	text, err := os.ReadFile(path(m, name))
	if err != nil || !json.Valid(text) {
		return machine.Ignore(fs.ErrNotExist, err)
	}
	if err := json.Unmarshal(text, value); err != nil {
		return fmt.Errorf("%s is damaged: %w; delete it, and run this again", path(m, name), err)
	}
	return nil
}

func write(m machine.Machine, name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return durable.WriteFile(path(m, name), text, 0o600)
}

// readMembers returns the content of [membersFile], and never nil. A damaged file counts as empty: it is a cache, and
// must not keep the rules for the declared machines from being loaded.
func readMembers(m machine.Machine) node.AddressGroups {
	var members node.AddressGroups
	if read(m, membersFile, &members) != nil || members == nil {
		return node.AddressGroups{}
	}
	return members
}

// neededSpace is the room in bytes that /etc must have. ufw and firewalld rewrite their files in place. On a full
// disk they would lose the owner's rules, and with them SSH.
const neededSpace = 1 << 20

// run runs commands of ufw or firewalld in order, and stops at the first that fails. It syncs their files, which
// neither tool does. A command that has begun is not interrupted.
func run(ctx context.Context, m machine.Machine, commands [][]string) (err error) {
	etc, err := os.Open(m.Path("/etc"))
	if err != nil {
		return err
	}
	defer etc.Close()
	var disk unix.Statfs_t
	if err := unix.Fstatfs(int(etc.Fd()), &disk); err != nil {
		return os.NewSyscallError("fstatfs", err)
	}
	if int64(disk.Bfree)*disk.Bsize < neededSpace {
		return errors.New("the disk of /etc is full, so the firewall cannot be changed safely: free some space")
	}
	defer func() { err = errors.Join(err, os.NewSyscallError("syncfs", unix.Syncfs(int(etc.Fd())))) }()
	for _, command := range commands {
		if slices.Contains(command, "--reload") {
			if err := guardReload(ctx, m); err != nil {
				return err
			}
		}
		if _, err := machine.Output(context.WithoutCancel(ctx), nil, command...); err != nil {
			return err
		}
	}
	return nil
}
