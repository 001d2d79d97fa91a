// Package firewall is the service that runs on a machine with firewall rules of Slipway's. It follows the cluster's
// members, so that machines can join and leave without an apply.
package firewall

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"go4.org/netipx"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/firewall"
	"github.com/slipway/slipway/internal/node/machine"
)

const (
	// restoreInterval is how long Slipway's own table can be missing after another program has flushed all rules.
	restoreInterval = time.Second

	// retryInterval is the least time between two attempts to reach the API, or to change a firewall.
	retryInterval = 3 * time.Second

	// leaveGrace is how long a machine stays admitted after it has left the API. A control plane that resets itself
	// leaves first, and stops its keepalived then. If the others did not hear that one, two would hold the endpoint.
	leaveGrace = time.Minute

	// addressHold is how long a Node keeps its address, whatever its kubelet writes. Otherwise one worker could have
	// many addresses admitted, and keep all firewalls busy.
	addressHold = time.Minute
)

// Follow keeps the machine's firewall rules up to date until ctx ends. It admits each machine that has a Node or is in
// the declaration, and restores [node.RestrictTable]. It reads the API with the kubelet's credentials. It sends
// failures to m.Sink as warnings, and tries again.
func Follow(ctx context.Context, m machine.Machine) {
	read := make(chan members)
	go func() {
		defer exit.OnPanic()
		repeat(ctx, m, retryInterval, func() error { return watchMembers(ctx, m, read) })
	}()
	go func() {
		defer exit.OnPanic()
		repeat(ctx, m, restoreInterval, func() error { return firewall.Restore(ctx, m) })
	}()
	admit(ctx, m, read, func(groups node.AddressGroups) error { return firewall.Admit(ctx, m, groups) })
}

// admit passes the addresses of the members from read to write whenever they change, until ctx ends.
func admit(ctx context.Context, m machine.Machine, read <-chan members, write func(node.AddressGroups) error) {
	var current members
	var written node.AddressGroups
	known := history{lastSeen: map[groupMember]time.Time{}, held: map[string]heldAddress{}}
	ticker := time.NewTicker(retryInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case current = <-read:
		case <-ticker.C:
		}
		wanted := known.update(current, time.Now())
		if current.nodes == nil || reflect.DeepEqual(wanted, written) { // before the first answer, the saved members stay
			continue
		}
		written = wanted
		if err := write(wanted); err != nil {
			m.Emit(event.Event{Kind: event.Warning, Message: err.Error()})
			written = nil
		}
	}
}

// history applies [leaveGrace] and [addressHold].
type history struct {
	lastSeen map[groupMember]time.Time
	held     map[string]heldAddress // by the name of the Node
}

type groupMember struct {
	group   node.Group
	address netip.Prefix
}

type heldAddress struct {
	address netip.Addr
	since   time.Time
}

// update notes the current members, and returns the sorted addresses to admit.
func (h history) update(current members, now time.Time) node.AddressGroups {
	maps.DeleteFunc(h.held, func(name string, held heldAddress) bool {
		return held.address != current.nodes[name] && now.Sub(held.since) > addressHold
	})
	seen := node.AddressGroups{}
	for name, address := range current.nodes {
		if _, held := h.held[name]; !held {
			h.held[name] = heldAddress{address, now}
		}
		seen.Add(h.held[name].address, node.Machines, node.Nodes)
	}
	for _, groups := range []node.AddressGroups{seen, current.declared} {
		for g, addresses := range groups {
			for _, address := range addresses {
				h.lastSeen[groupMember{g, address}] = now
			}
		}
	}
	maps.DeleteFunc(h.lastSeen, func(_ groupMember, last time.Time) bool { return now.Sub(last) > leaveGrace })
	admitted := node.AddressGroups{}
	byAddress := func(a, b groupMember) int { return netipx.ComparePrefix(a.address, b.address) }
	for _, member := range slices.SortedFunc(maps.Keys(h.lastSeen), byAddress) {
		admitted[member.group] = append(admitted[member.group], member.address)
	}
	return admitted
}

// repeat calls do until ctx ends, with a pause between the calls. It reports an error unless it is the same as the last.
func repeat(ctx context.Context, m machine.Machine, pause time.Duration, do func() error) {
	last := fmt.Sprint(nil)
	wait.JitterUntilWithContext(ctx, func(ctx context.Context) {
		err := do()
		if err != nil && err.Error() != last && ctx.Err() == nil {
			m.Emit(event.Event{Kind: event.Warning, Message: err.Error()})
		}
		last = fmt.Sprint(err)
	}, pause, 0.5, true)
}
