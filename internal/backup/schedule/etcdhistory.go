package schedule

import (
	"context"
	"encoding/json"
	"time"

	"github.com/slipway/slipway/internal/client/etcd"
)

// Keys in etcd, outside the prefix of Kubernetes.
const (
	turnKey = "/slipway/backup/turn" // lock, held by the control plane that runs
	lastKey = "/slipway/backup/last" // the cluster's History
)

// ReadHistory reads the cluster's backup history from etcd. It reads the member's local copy, which may be stale.
func ReadHistory(ctx context.Context, member *etcd.Client) (History, error) {
	text, err := member.Get(ctx, lastKey, true)
	if err != nil {
		return History{}, err
	}
	return DecodeHistory(text)
}

// readHistory reads the cluster's history with a quorum. A corrupt history is not an error: it is rewritten after the
// run.
func (m *Runner) readHistory(ctx context.Context) (History, error) {
	text, err := m.Member.Get(ctx, lastKey, false)
	if err != nil {
		return History{}, err
	}
	h, err := DecodeHistory(text)
	if err != nil {
		return History{lost: err}, nil
	}
	return h, nil
}

// updateHistory merges add into the cluster's history, even if ctx has ended. It reads the history again, because a
// slow run may have lost the lock.
func (m *Runner) updateHistory(ctx context.Context, add History) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	h, err := m.readHistory(ctx)
	if err != nil {
		return err
	}
	h.Merge(add)
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}
	return m.Member.Put(ctx, lastKey, text)
}
