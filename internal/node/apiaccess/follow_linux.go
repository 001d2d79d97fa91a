package apiaccess

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/pki/access"
)

// etcdKey holds the list in etcd. It is outside of /registry, so no right in the API is enough to write it.
const etcdKey = "/slipway/access"

const (
	// pollInterval is the time between two comparisons with etcd. A revocation needs two to reach all control planes.
	pollInterval = 500 * time.Millisecond
	// connectInterval is the time between two attempts to reach etcd. It is short, because a control plane that was off
	// must have the list before its API server serves.
	connectInterval = 200 * time.Millisecond
	// repairInterval is how soon a file is written again after another program has changed it.
	repairInterval = 10 * time.Second
)

// Follow runs the access service until ctx ends. It keeps the machine's list and that in etcd equal to their union,
// enforces the list, and serves the webhook that denies. It sends failures to m.Sink as warnings, and tries again.
func Follow(ctx context.Context, m machine.Machine) {
	go func() {
		defer exit.OnPanic()
		repeat(ctx, m, repairInterval, func() error { return serveWebhook(ctx, m) })
	}()
	go func() {
		defer exit.OnPanic()
		repeat(ctx, m, repairInterval, func() error { return repair(m) })
	}()
	repeat(ctx, m, connectInterval, func() error { return followEtcd(ctx, m) })
}

// followEtcd connects to the local member, and calls [exchange] for each change until ctx ends or a request fails.
func followEtcd(ctx context.Context, m machine.Machine) error {
	ca, err := os.ReadFile(m.Path(layout.EtcdPKI, "ca.crt"))
	pair, pairErr := readPair(m, layout.EtcdPKI+"/healthcheck-client")
	if err := errors.Join(err, pairErr); err != nil {
		return err
	}
	client, err := etcd.Connect(etcd.Access{
		Endpoint: "https://" + layout.Loopback(layout.EtcdClientPort), CA: ca, Cert: pair.Cert, Key: pair.Key,
	})
	if err != nil {
		return err
	}
	defer client.Close()
	var lastShared, lastOwn []byte
	var lastExchange time.Time
	return client.Poll(ctx, etcdKey, pollInterval, func(shared []byte) error {
		own, _ := os.ReadFile(m.Path(access.ListPath)) // exchange reports why
		// Unchanged lists are merged again, too: a clock that was ahead may have dropped entries.
		if own != nil && bytes.Equal(own, lastOwn) && bytes.Equal(shared, lastShared) &&
			time.Since(lastExchange) < repairInterval {
			return nil
		}
		lastShared, lastOwn, lastExchange = shared, own, time.Now()
		missing, err := exchange(m, shared)
		if missing != nil {
			// This may overwrite what another control plane has just added. That one then adds it again.
			err = errors.Join(err, client.Put(ctx, etcdKey, missing))
			lastOwn = nil
		}
		return err
	})
}

// exchange merges shared, the list in etcd, into the machine's. It returns what etcd must hold instead, or nil if etcd
// lacks nothing. Only a list of the newest CA counts, because a thief of the old keys can write to etcd until a rotation
// ends. Anything else in etcd is replaced.
func exchange(m machine.Machine, shared []byte) ([]byte, error) {
	keys, err := readKeys(m)
	if err != nil {
		return nil, err
	}
	theirs, invalid := access.Decode(shared, access.Keys{Newest: keys.Newest})
	var failed error
	if shared != nil && invalid == nil {
		failed = Update(m, shared)
	}
	own, err := readList(m, keys)
	if err != nil || invalid == nil && theirs.Covers(own, time.Now()) {
		return nil, errors.Join(failed, err)
	}
	return own.Merge(theirs, time.Now()).Encode(keys), failed
}

// repeat calls do until ctx ends, with a pause between the calls. It reports an error unless it is the same as the last.
func repeat(ctx context.Context, m machine.Machine, pause time.Duration, do func() error) {
	last := fmt.Sprint(nil)
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		err := do()
		if err != nil && err.Error() != last && ctx.Err() == nil {
			m.Emit(event.Event{Kind: event.Warning, Message: err.Error()})
		}
		last = fmt.Sprint(err)
	}, pause)
}
