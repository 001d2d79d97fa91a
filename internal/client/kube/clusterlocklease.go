package kube

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	client "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/utils/ptr"
)

// noteAnnotation says what the holder of a lock does.
const noteAnnotation = "slipway.dev/operation"

// macAnnotation proves that the holder of a lock has [Lock.Keys]. macPurpose separates it from other MACs.
const macAnnotation, macPurpose = "slipway.dev/mac", "lease"

// macLifetime is how long the MAC of a renewal counts. It allows for clocks that differ, and limits a replay.
const macLifetime = 5 * time.Minute

// mostFailedWrites is after how many failed writes in a row [Lock.OnRefused] is called.
const mostFailedWrites = 3

// leaseClient reads and writes a lock's Lease at whichever API server answers. It is used by one goroutine.
type leaseClient struct {
	client.LeaseInterface // of which an election needs no more than the methods below
	lock                  Lock
	giveUp                func(error)
	atWork                func() bool
	silent                bool // no API server has answered since the lease was last read
	server                int
	failedWrites          int
	seen                  LockInfo
	renewed               time.Time // when seen was first seen
}

func (l *leaseClient) Leases(string) client.LeaseInterface { return l }

// ask asks one API server after the other until one has an answer.
func (l *leaseClient) ask(
	ctx context.Context, do func(context.Context, client.LeaseInterface) (*coordinationv1.Lease, error),
) (lease *coordinationv1.Lease, err error) {
	silent := true
	defer func() { l.silent = l.silent || silent }()
	for range l.lock.Servers {
		within, cancel := context.WithTimeout(ctx, requestTimeout)
		lease, err = do(within, l.lock.Servers[l.server].Typed.CoordinationV1().Leases(metav1.NamespaceSystem))
		cancel()
		if err == nil || apierrors.IsNotFound(err) || apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
			silent = false
			break
		}
		l.server = (l.server + 1) % len(l.lock.Servers)
		if l.lock.OnEtcdFull != nil && strings.Contains(err.Error(), noSpace) {
			l.lock.OnEtcdFull()
		}
	}
	return lease, err
}

// noSpace is how API servers pass on that etcd takes no more writes.
const noSpace = "etcdserver: mvcc: database space exceeded"

func (l *leaseClient) Get(ctx context.Context, name string, o metav1.GetOptions) (*coordinationv1.Lease, error) {
	lease, err := l.ask(ctx, func(ctx context.Context, at client.LeaseInterface) (*coordinationv1.Lease, error) {
		return at.Get(ctx, name, o)
	})
	if err != nil {
		return nil, err
	}
	if other, _ := l.describe(lease); other.Holder != "" && other.Holder != l.lock.Holder &&
		l.lock.Overrule != nil && l.lock.Overrule(other) {
		lease.Spec.HolderIdentity = nil // the election takes a lease that is free
	}
	l.reportHolder(lease)
	if l.silent && lease.Spec.RenewTime != nil { // no holder could renew it, so restart its expiry
		lease.Spec.RenewTime = &metav1.MicroTime{Time: time.Now()}
	}
	l.silent = false
	return lease, nil
}

func (l *leaseClient) Create(
	ctx context.Context, lease *coordinationv1.Lease, o metav1.CreateOptions,
) (*coordinationv1.Lease, error) {
	return l.write(ctx, lease, func(ctx context.Context, at client.LeaseInterface) (*coordinationv1.Lease, error) {
		return at.Create(ctx, lease, o)
	})
}

func (l *leaseClient) Update(
	ctx context.Context, lease *coordinationv1.Lease, o metav1.UpdateOptions,
) (*coordinationv1.Lease, error) {
	if holder := lease.Spec.HolderIdentity; (holder == nil || *holder == "") && l.atWork() {
		return nil, errors.New("the holder is at work still: it could not renew the lease, and does not give it back")
	}
	return l.write(ctx, lease, func(ctx context.Context, at client.LeaseInterface) (*coordinationv1.Lease, error) {
		return at.Update(ctx, lease, o)
	})
}

// write adds the note and the MAC to lease, and calls do as [leaseClient.ask] does.
func (l *leaseClient) write(
	ctx context.Context, lease *coordinationv1.Lease,
	do func(context.Context, client.LeaseInterface) (*coordinationv1.Lease, error),
) (*coordinationv1.Lease, error) {
	delete(lease.Annotations, noteAnnotation)
	if l.lock.Note != nil {
		metav1.SetMetaDataAnnotation(&lease.ObjectMeta, noteAnnotation, l.lock.Note())
	}
	if l.lock.Keys != nil {
		sum := l.lock.Keys.MAC(macPurpose, macInput(lease))
		metav1.SetMetaDataAnnotation(&lease.ObjectMeta, macAnnotation, base64.StdEncoding.EncodeToString(sum))
	}
	written, err := l.ask(ctx, do)
	if l.failedWrites++; err == nil {
		l.failedWrites = 0
	}
	if l.failedWrites >= mostFailedWrites && l.lock.OnRefused != nil {
		l.lock.OnRefused()
	}
	return written, err
}

func macInput(lease *coordinationv1.Lease) []byte {
	t, renewed := lockInfo(lease)
	return fmt.Appendf(nil, "%q %q %d %d", t.Holder, t.Note, renewed.UnixMicro(), ptr.Deref(lease.Spec.LeaseDurationSeconds, 0))
}

// describe is [lockInfo], and also checks the MAC.
func (l *leaseClient) describe(lease *coordinationv1.Lease) (LockInfo, time.Time) {
	t, renewed := lockInfo(lease)
	sum, err := base64.StdEncoding.DecodeString(lease.Annotations[macAnnotation])
	t.Authentic = err == nil && l.lock.Keys != nil && time.Since(renewed).Abs() < macLifetime &&
		l.lock.Keys.CheckMAC(macPurpose, macInput(lease), sum)
	return t, renewed
}

// reportHolder calls [Lock.OnHeld] when another holder is first seen, when it first renews the lock, and when it
// releases it.
func (l *leaseClient) reportHolder(lease *coordinationv1.Lease) {
	now, at := l.describe(lease)
	switch was := l.seen; {
	case now.Holder == l.lock.Holder || now.Holder == "" && (was.Holder == "" || was.Released):
		return
	case now.Holder == "":
		now = was
		now.Released = true
	case now.Holder != was.Holder || was.Released:
		l.renewed = at
	case was.Renewed || at.Equal(l.renewed):
		return
	default:
		now.Renewed = true
	}
	l.seen = now
	if err := l.lock.OnHeld(now); err != nil {
		l.giveUp(err)
	}
}

// lockInfo returns the holder of the lease, and the time of its last renewal.
func lockInfo(lease *coordinationv1.Lease) (t LockInfo, renewed time.Time) {
	if lease.Spec.HolderIdentity != nil {
		t.Holder = *lease.Spec.HolderIdentity
	}
	if lease.Spec.AcquireTime != nil {
		t.Since = lease.Spec.AcquireTime.Time
	}
	if lease.Spec.RenewTime != nil {
		renewed = lease.Spec.RenewTime.Time
	}
	t.Note = lease.Annotations[noteAnnotation]
	return t, renewed
}

// LockHolder returns the holder of the [Lock] with that Lease name. It returns nil if the lock is free or was not
// renewed for a minute.
func (c *Client) LockHolder(ctx context.Context, name string) (*LockInfo, error) {
	lease, err := c.Typed.CoordinationV1().Leases(metav1.NamespaceSystem).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	t, renewed := lockInfo(lease)
	if t.Holder == "" || time.Since(renewed) > lockExpires {
		return nil, nil
	}
	return &t, nil
}
