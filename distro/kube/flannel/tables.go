package flannel

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
	"k8s.io/klog/v2"
	"sigs.k8s.io/knftables"
)

// tablesRest is the time between two looks at the rules, which take three runs of nft each.
const tablesRest = 10 * time.Second

// checkTables tells whether flannel's rules are in the kernel.
func checkTables(ctx context.Context) error {
	nft, err := knftables.New(knftables.IPv4Family, flannelTable)
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	rules, err := nft.ListRules(ctx, "")
	if err != nil {
		return fmt.Errorf("nftables rules of table %s: %w", flannelTable, err)
	}
	if !slices.ContainsFunc(rules, func(r *knftables.Rule) bool { return r.Chain == masqueradeChain }) {
		return fmt.Errorf("nftables table %s, chain %s is empty", flannelTable, masqueradeChain)
	}
	return nil
}

// keepTables calls raise again whenever the rules are gone, until ctx ends. Unlike iptables' they are not put back by flannel's own code, and
// "nft flush ruleset" is what restarting Debian's nftables.service does. The kernel tells of changes, most of which are kube-proxy's.
func keepTables(ctx context.Context, rest time.Duration, raise func() error) error {
	changes, err := nl.Subscribe(unix.NETLINK_NETFILTER, unix.NFNLGRP_NFTABLES)
	if err != nil {
		return fmt.Errorf("follow changes of nftables: %w", err)
	}
	defer changes.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	changed := make(chan error, 1)
	changed <- nil // perhaps before anybody listened
	go func() {
		for {
			_, _, err := changes.Receive()
			if err != nil && !errors.Is(err, unix.ENOBUFS) { // which is that there were too many to tell of all
				select {
				case changed <- err:
				case <-ctx.Done():
				}
				return
			}
			select {
			case changed <- nil:
			default:
			}
		}
	}()
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-changed:
			if err != nil {
				return fmt.Errorf("follow changes of nftables: %w", err)
			}
		}
		if missing := checkTables(ctx); missing != nil && ctx.Err() == nil {
			klog.Warningf("putting firewall rules back: %v", missing)
			if err := raise(); err != nil && ctx.Err() == nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(rest):
		}
	}
}
