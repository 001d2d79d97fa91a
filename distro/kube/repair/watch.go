// Package repair helps flannel, the enforcer of NetworkPolicies and kube-proxy to put back what another program has
// removed from the kernel. They wait for the kernel's notifications, so an idle node does no work.
// See docs/decisions/0088-nodes-repair-their-network.md.
package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
	"k8s.io/klog/v2"
)

const (
	// pause follows each call in [Keep]. It bounds the work that other programs can cause.
	pause = 200 * time.Millisecond
	// retryAfter is the time until the next attempt after a failure.
	retryAfter = time.Second
	// drainTime is more than a busy machine needs to read a full queue of notifications.
	drainTime = 5 * time.Second
)

// Watch subscribes to groups of a netlink protocol until ctx ends. The channel signals after a message for which
// matters is true, and after the kernel has dropped messages. Signals that wait are merged into one.
func Watch(
	ctx context.Context, protocol int, matters func(syscall.NetlinkMessage) bool, groups ...uint,
) (<-chan struct{}, error) {
	socket, err := nl.Subscribe(protocol, groups...)
	if err != nil {
		return nil, fmt.Errorf("subscribe to the kernel's notifications: %w", err)
	}
	context.AfterFunc(ctx, socket.Close)
	changed := make(chan struct{}, 1)
	go func() {
		// The kernel reports only the first message that it drops until the queue is empty. So each message that is
		// read soon after a failure may stand for a dropped one.
		var failed time.Time
		for {
			messages, _, err := socket.Receive()
			if ctx.Err() != nil {
				return
			}
			if err != nil && !errors.Is(err, unix.ENOBUFS) {
				klog.Errorf("read the kernel's notifications: %v", err)
				time.Sleep(retryAfter)
			}
			if err != nil {
				failed = time.Now()
			}
			if slices.ContainsFunc(messages, matters) || time.Since(failed) < drainTime {
				select {
				case changed <- struct{}{}:
				default:
				}
			}
		}
	}()
	return changed, nil
}

// WatchRules is [Watch] for each transaction in nftables. That includes those of iptables, unless it is the legacy one.
func WatchRules(ctx context.Context) (<-chan struct{}, error) {
	committed := func(m syscall.NetlinkMessage) bool {
		return m.Header.Type == unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_NEWGEN
	}
	return Watch(ctx, unix.NETLINK_NETFILTER, committed, unix.NFNLGRP_NFTABLES)
}

// Keep calls repair at once, after each transaction in nftables, and again after a failure. It logs a failure unless it
// is the same as the last. It returns nil when ctx ends, and an error only if it cannot watch the kernel.
func Keep(ctx context.Context, repair func(context.Context) error) error {
	changed, err := WatchRules(ctx)
	if err != nil {
		return err
	}
	for logged := ""; ; {
		var again <-chan time.Time
		if err := repair(ctx); err == nil {
			logged = ""
		} else if again = time.After(retryAfter); err.Error() != logged && ctx.Err() == nil {
			logged = err.Error()
			klog.Error(logged)
		}
		time.Sleep(pause)
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-again:
		}
	}
}
