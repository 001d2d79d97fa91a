package clean

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/slipway/slipway/internal/node/fault"
	"github.com/slipway/slipway/internal/node/kernel"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/network"
)

// removeRules removes packet filter rules without any program of the machine's, except for those
// of the old iptables, which only its own program can edit.
func removeRules(ctx context.Context, m machine.Machine) error {
	k, err := kernel.Current(m)
	if err != nil {
		return err
	}
	if k.Has("nf_tables") {
		if err := removeNftables(); err != nil {
			return fmt.Errorf("nftables: %w", err)
		}
	}
	return errors.Join(
		removeLegacy(ctx, m, "/proc/net/ip_tables_names", "iptables-legacy"),
		removeLegacy(ctx, m, "/proc/net/ip6_tables_names", "ip6tables-legacy"))
}

// removeNftables is one transaction: all or nothing.
func removeNftables() error {
	c, err := nftables.New()
	if err != nil {
		return err
	}
	tables, err := c.ListTables()
	if err != nil {
		return err
	}
	chains, err := c.ListChains()
	if err != nil {
		return err
	}
	for _, t := range tables {
		if network.IsClusterTable(t.Name) || t.Name == fault.IsolateTable {
			c.DelTable(t)
			continue
		}
		if err := removeChains(c, t, slices.DeleteFunc(slices.Clone(chains), func(ch *nftables.Chain) bool {
			return ch.Table.Name != t.Name || ch.Table.Family != t.Family
		})); err != nil {
			return err
		}
	}
	return c.Flush()
}

// removeChains removes our chains of t and the jumps to them. A table of iptables in which nothing
// else is left goes as a whole: it was made for us.
func removeChains(c *nftables.Conn, t *nftables.Table, chains []*nftables.Chain) error {
	ours, others := 0, 0
	var jumps []*nftables.Rule
	for _, ch := range chains {
		if network.IsClusterChain(ch.Name) {
			ours++
			continue
		}
		rules, err := c.GetRules(t, ch)
		if err != nil {
			return fmt.Errorf("rules of %s %s: %w", t.Name, ch.Name, err)
		}
		for _, r := range rules {
			if jumpsToOurs(r) {
				jumps = append(jumps, r)
			} else {
				others++
			}
		}
		if ch.Hooknum == nil || ch.Policy != nil && *ch.Policy != nftables.ChainPolicyAccept {
			others++ // the owner's own chain or policy
		}
	}
	iptables := slices.Contains([]string{"filter", "nat", "mangle", "raw", "security"}, t.Name) &&
		(t.Family == nftables.TableFamilyIPv4 || t.Family == nftables.TableFamilyIPv6)
	switch {
	case ours == 0 && len(jumps) == 0:
		return nil
	case others == 0 && iptables:
		c.DelTable(t)
		return nil
	}
	for _, r := range jumps {
		if err := c.DelRule(r); err != nil {
			return err
		}
	}
	// All are emptied before any is removed, for they jump to each other.
	for _, remove := range []func(*nftables.Chain){c.FlushChain, c.DelChain} {
		for _, ch := range chains {
			if network.IsClusterChain(ch.Name) {
				remove(ch)
			}
		}
	}
	return nil
}

func jumpsToOurs(r *nftables.Rule) bool {
	return slices.ContainsFunc(r.Exprs, func(e expr.Any) bool {
		v, ok := e.(*expr.Verdict)
		return ok && network.IsClusterChain(v.Chain)
	})
}

// removeLegacy edits the old iptables' tables, where the kernel holds any.
func removeLegacy(ctx context.Context, m machine.Machine, names, program string) error {
	if b, err := os.ReadFile(m.Path(names)); err != nil || len(b) == 0 {
		return nil // no such tables
	}
	if _, err := exec.LookPath(program + "-save"); err != nil {
		return nil // then nobody here made any
	}
	rules, err := machine.Output(ctx, nil, program+"-save")
	if err != nil {
		return err
	}
	var kept strings.Builder
	lines := bufio.NewScanner(strings.NewReader(rules))
	dropped := false
	for lines.Scan() {
		line := lines.Text()
		if slices.ContainsFunc(strings.Fields(line), func(word string) bool { return network.IsClusterChain(strings.TrimPrefix(word, ":")) }) {
			dropped = true
			continue
		}
		fmt.Fprintln(&kept, line)
	}
	if !dropped {
		return lines.Err()
	}
	_, err = machine.Output(ctx, strings.NewReader(kept.String()), program+"-restore")
	return errors.Join(lines.Err(), err)
}

// ipsetTimeout is how long the kernel may take to release an IP set after the last rule that used it is gone.
const ipsetTimeout = 10 * time.Second

// removeSets removes kube-proxy's sets, as soon as no rule uses them any more.
func removeSets(ctx context.Context, m machine.Machine) error {
	k, err := kernel.Current(m)
	if err != nil || !k.Has("ip_set") {
		return err // to ask would load the module
	}
	sets, err := netlink.IpsetListAll()
	if err != nil {
		return fmt.Errorf("list IP sets: %w", err)
	}
	var errs []error
	for _, s := range sets {
		if !strings.HasPrefix(s.SetName, "KUBE-") {
			continue
		}
		var busy error
		err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, ipsetTimeout, true, func(context.Context) (bool, error) {
			busy = netlink.IpsetDestroy(s.SetName)
			return busy == nil, nil
		})
		if err != nil {
			errs = append(errs, fmt.Errorf("remove the IP set %s: %w", s.SetName, busy))
		}
	}
	return errors.Join(errs...)
}
